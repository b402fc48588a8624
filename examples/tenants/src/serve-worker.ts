import { connect } from "@quorate/core";
import { demoBackend } from "./backend.ts";
import { runWorker } from "./worker/worker.ts";

const client = await connect(process.env["QUORATE_CONNECT"] ?? "127.0.0.1:2181", { closeOnExit: true });
process.once("SIGTERM", () => void client.shutdown()); // hand the tenants over, then stop

const working = runWorker(client, demoBackend);

await Promise.all([working, client.closed]); // until SIGTERM; close your database below
