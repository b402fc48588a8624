/**
 * Runs a scenario in two workers of node:cluster. Prints their results, and the ports that the primary shares among them.
 * `clustered.ts <scenario> <server's port>`
 */
import cluster from "node:cluster";
import { once } from "node:events";
import { type ConnectOptions, connect } from "@quorate/core";
import { native } from "@quorate/native";
import { PrivateServer } from "../../../packages/quorate/src/commands/ui/server.ts";
import { EmbeddedServer } from "../../../packages/testing/src/embedded/embedded-server.ts";
import { PortReservation } from "../../../packages/testing/src/ensemble/free-ports.ts";
import { FaultProxy } from "../../../packages/testing/src/proxy/fault-proxy.ts";

const [scenario = "", port] = process.argv.slice(2);

async function sessionId(options: ConnectOptions): Promise<string> {
  await using client = await connect(`127.0.0.1:${port}`, options);
  await client.exists("/");
  return String(client.session.id);
}

const target = { host: "127.0.0.1", port: Number(port) };
const scenarios: Record<string, () => Promise<unknown>> = {
  "the default driver": () => sessionId({}),
  "the native driver": () => sessionId({ driver: native() }),
  "EmbeddedServer.start()": async () => (await EmbeddedServer.start()).port,
  "FaultProxy.listen()": async () => (await FaultProxy.listen({ target })).connectString,
  "PortReservation.take()": async () => (await new PortReservation().take(1))[0],
  "quorate ui": async () => new URL((await PrivateServer.serve(() => {}, 0)).address).port,
};

if (cluster.isPrimary) {
  const sharedPorts: number[] = [];
  // The primary is not notified of a port that a worker binds by itself.
  cluster.on("listening", (_worker, address) => sharedPorts.push(address.port));
  const workers = [cluster.fork(), cluster.fork()];
  cluster.on("exit", (_worker, status) => status && process.exit(status));
  const results = await Promise.all(workers.map(async (worker) => String((await once(worker, "message"))[0])));
  console.log(JSON.stringify({ results, sharedPorts }));
  for (const worker of workers) worker.process.kill();
} else {
  const result = await scenarios[scenario]?.();
  process.send?.(result);
}
