import { once } from "node:events";
import { connect } from "@quorate/core";
import { createAdminServer } from "./control-plane/http.ts";
import { runSweeper } from "./control-plane/sweeper.ts";

const client = await connect(process.env["QUORATE_CONNECT"] ?? "127.0.0.1:2181", { closeOnExit: true });
const server = createAdminServer(client);
const stop = new AbortController();
process.once("SIGTERM", () => {
  stop.abort();
  void client.shutdown({ httpServers: [server] }); // finish the requests in flight, then stop
});

await once(server.listen(Number(process.env["PORT"] ?? 8080), "127.0.0.1"), "listening");
console.log("serving", server.address());
const sweeping = runSweeper(client, stop.signal);

await Promise.all([sweeping, client.closed]); // until SIGTERM; close your database below
