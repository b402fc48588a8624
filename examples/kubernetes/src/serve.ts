/** The service of orders.yaml. docs/operating/service.md explains its startup and its shutdown. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { ConfigWatcher } from "@quorate/config";
import { connect, TimeoutError, znodePath } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import closeWithGrace from "close-with-grace";
import * as z from "zod";
import { log } from "./log.ts";
import { sessionOptions } from "./session-options.ts";

const client = await connect(process.env["QUORATE_CONNECT"] ?? "127.0.0.1:2181", {
  ...sessionOptions,
  waitForSession: false, // /livez responds even while ZooKeeper is down
  closeOnExit: true,
});

async function ship(order: string): Promise<number> {
  try {
    await new Mutex(client, znodePath`/locks/order-${order}`).run(
      async ({ signal }) => {
        log("shipping", `order ${order} from ${config.value.warehouse}`);
        await pause(20, undefined, { signal }); // your work
      },
      { timeoutMs: 10_000 },
    );
    return 200;
  } catch (error) {
    console.error(`cannot ship order ${order}: ${String(error)}`);
    // For a lock that is only busy, a 503 would make callers eject this healthy instance.
    const hasWaitedTooLong = error instanceof TimeoutError && error.op === "acquire";
    return hasWaitedTooLong && client.state === "connected" ? 429 : 503;
  }
}

let phase: "starting" | "ready" | "stopping" = "starting";
const server = createServer(({ method, url = "" }, response) => {
  const order = /^\/orders\/([\w-]{1,64})$/.exec(url)?.[1];
  if (url === "/livez") response.end("ok");
  else if (url === "/readyz") response.writeHead(phase === "ready" ? 200 : 503).end();
  else if (phase === "starting") response.writeHead(503).end();
  else if (method === "POST" && order) void ship(order).then((status) => response.writeHead(status).end());
  else response.writeHead(404).end();
});
await once(server.listen(Number(process.env["PORT"] ?? 8080)), "listening");
const { port } = server.address() as AddressInfo;

const config = await ConfigWatcher.open(client, "/config/orders", {
  schema: z.object({ warehouse: z.string() }),
  default: { warehouse: "north" },
});

async function stop(): Promise<void> {
  phase = "stopping";
  await client.shutdown({ httpServers: [server] });
  log("stopped"); // close your database here, not at the end of the file
}
closeWithGrace({ delay: 29_000, skip: ["uncaughtException", "unhandledRejection"] }, stop);
void client.closed.then((error) => error && stop().then(() => process.exit(1))); // a rejected login

phase = "ready"; // callers can find the instance before register() resolves
await new ServiceRegistry(client).register({ name: "orders", port });

async function logStates(): Promise<void> {
  for await (const state of client.states()) log("state", state);
}

const logging = logStates();
const leading = new LeaderLatch(client, "/leaders/orders", { onError: "restart" }).run(async (term) => {
  log("term-started"); // start the leader's work here
  await term.ended;
  log("term-ended");
});

await Promise.all([logging, leading, client.closed]).catch((error: unknown) => {
  if (client.state !== "closed") throw error; // otherwise let stop() finish
});
