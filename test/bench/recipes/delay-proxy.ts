/**
 * Given servers and a delay, starts proxies that delay the servers' responses, and returns their addresses.
 */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { serveCommands } from "./serve-commands.ts";

/** A timer of one millisecond can take two, and busy-waiting would take a core from the clients and the servers. */
const sleepMs = 0.1;
const neverNotified = new Int32Array(new SharedArrayBuffer(4));
/** Ordered by `dueAt`, because a process serves only one delay. */
const held: { readonly sink: Socket; readonly bytes: Buffer; readonly dueAt: number }[] = [];

function flush(): void {
  Atomics.wait(neverNotified, 0, 0, Math.min(sleepMs, (held[0]?.dueAt ?? 0) - performance.now()));
  for (let [next] = held; next !== undefined && next.dueAt <= performance.now(); [next] = held) {
    held.shift();
    next.sink.write(next.bytes);
  }
  if (held.length > 0) setImmediate(flush);
}

function hold(source: Socket, sink: Socket, delayMs: number): void {
  source.on("data", (bytes: Buffer) => {
    if (held.push({ sink, bytes, dueAt: performance.now() + delayMs }) === 1) setImmediate(flush);
  });
}

async function inFrontOf(target: string, delayMs: number): Promise<string> {
  const { hostname, port } = new URL(`tcp://${target}`);
  const server = createServer({ noDelay: true }, (client) => {
    const upstream = connect({ host: hostname, port: Number(port), noDelay: true });
    client.pipe(upstream);
    hold(upstream, client, delayMs);
    for (const [one, other] of [
      [client, upstream],
      [upstream, client],
    ] as const) {
      one.on("error", () => {});
      one.on("close", () => other.destroy());
    }
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

await serveCommands({
  delay: async (servers, delayMs) => ({
    servers: (await Promise.all(servers.split(",").map((server) => inFrontOf(server, Number(delayMs))))).join(","),
  }),
});
