/**
 * The caller's CPU time for one HTTP request through the registry's dispatcher, compared with undici's own `Agent`. The
 * instances and the embedded server run in a child process.
 *
 *     npm run bench:dispatcher
 */
import { fork } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { connect } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { createDispatcher } from "@quorate/registry/undici";
import { markdownTable } from "markdown-table";
import { Agent, type Dispatcher, request } from "undici";
import { cpuMsSince, median } from "./measure.ts";

const [warmUpRounds, rounds, callsPerRound, inFlight] = [2, 11, 10_000, 32];

async function serveInstances(count: number): Promise<void> {
  const { EmbeddedServer } = await import("@quorate/testing");
  const { connectString } = await EmbeddedServer.start();
  const registry = new ServiceRegistry(await connect(connectString, { logger: false }));
  const origins: string[] = [];
  while (origins.length < count) {
    const server = createServer({ keepAliveTimeout: 600_000 }, (_, response) => response.end("ok"));
    await once(server.listen(0, "127.0.0.1"), "listening");
    const { port } = server.address() as AddressInfo;
    await registry.register({ name: "orders", address: "127.0.0.1", port });
    origins.push(`http://127.0.0.1:${port}`);
  }
  process.on("disconnect", () => process.exit()).send?.([connectString, origins]);
}

async function cpuUsPerCall(dispatcher: Dispatcher, origins: readonly string[]): Promise<number> {
  let calls = 0;
  const before = process.cpuUsage();
  const loop = async (): Promise<void> => {
    while (calls < callsPerRound) {
      const { body } = await request(`${origins[calls++ % origins.length]}/orders/1`, { dispatcher });
      if ((await body.text()) !== "ok") throw new Error("received a wrong response");
    }
  };
  await Promise.all(Array.from({ length: inFlight }, loop));
  return (cpuMsSince(before) * 1_000) / callsPerRound;
}

async function compare(count: number): Promise<string[]> {
  const child = fork(import.meta.filename, [String(count)]);
  using _ = { [Symbol.dispose]: () => child.disconnect() };
  const [[connectString, origins]] = (await once(child, "message")) as [[string, string[]]];
  await using client = await connect(connectString);
  await using dispatcher = createDispatcher(new ServiceRegistry(client));
  const agent = new Agent();
  const results: { own: number; peer: number; ratio: number }[] = [];
  for (let round = -warmUpRounds; round < rounds; round++) {
    const [own, peer] = [await cpuUsPerCall(dispatcher, ["http://orders.service"]), await cpuUsPerCall(agent, origins)];
    if (round >= 0) results.push({ own, peer, ratio: own / peer });
  }
  await agent.close();
  const figure = (key: "own" | "peer" | "ratio"): number => median(results.map((result) => result[key]));
  return [String(count), figure("own").toFixed(0), figure("peer").toFixed(0), figure("ratio").toFixed(2)];
}

if (process.argv[2] === undefined) {
  console.log(
    markdownTable([["Instances", "Quorate, µs", "Agent, µs", "Ratio"], await compare(10), await compare(300)]),
  );
} else {
  await serveInstances(Number(process.argv[2]));
}
