/** Sends the requests of the HTTP scenario. It uses bare sockets, to leave the CPU time to the measured processes. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { inLanes } from "./quorate-clients.ts";
import { serveCommands } from "./serve-commands.ts";

export interface HttpLatencies {
  readonly latenciesUs: readonly number[];
}

/** Continues across rounds, so that no new key repeats. */
let newKeys = 0;

/** Each connection has one request in flight. The requests use the existing keys round-robin, and a URL is its lock's path. */
async function send(
  port: string,
  base: string,
  connections: number,
  keys: number,
  count: number,
  percentNew: number,
): Promise<HttpLatencies> {
  const address = { host: "127.0.0.1", port: Number(port), noDelay: true };
  const sockets = Array.from({ length: connections }, () => connect(address));
  const latenciesUs: number[] = [];
  try {
    await inLanes(connections, count, async (index, lane) => {
      const socket = sockets[lane] as Socket;
      const key = (index * percentNew) % 100 < percentNew ? `new-${newKeys++}` : `lock-${index % keys}`;
      const start = performance.now();
      socket.write(`GET ${base}/${key} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
      const response = String(await once(socket, "data"));
      if (!response.startsWith("HTTP/1.1 204")) throw new Error(`the status must be 204, got ${response}`);
      latenciesUs.push((performance.now() - start) * 1000);
    });
  } finally {
    for (const socket of sockets) socket.destroy();
  }
  return { latenciesUs };
}

await serveCommands({ send });
