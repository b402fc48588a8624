import { createServer, type Server } from "node:net";
import { EnsembleError } from "../errors.ts";

/** Below Linux's ephemeral port range, so that an outgoing connection cannot take the port of a member that is down. */
const firstPort = 12_000;
const lastPort = 30_000;
const blockSize = 60;
const blockCount = Math.floor((lastPort - firstPort) / blockSize);

/** Each process starts its search at a different block, and continues from where it stopped. */
let nextBlock = process.pid;

/**
 * Reserves ports on 127.0.0.1. A server takes a while to bind a port that was found free, and another process could
 * pick the same port in the meantime. So ports are reserved in blocks, and the owner of a block listens on its first
 * port.
 */
export class PortReservation implements AsyncDisposable {
  readonly #guards: Server[] = [];
  #left: number[] = [];

  /** Returns free ports from the reserved blocks. */
  async take(count: number): Promise<number[]> {
    const ports: number[] = [];
    while (ports.length < count) {
      const port = this.#left.shift();
      if (port === undefined) this.#left = await this.#reserveBlock();
      else if (await isFree(port)) ports.push(port);
    }
    return ports;
  }

  /** Releases the reserved blocks. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#guards.map(closed));
  }

  async #reserveBlock(): Promise<number[]> {
    for (let tries = 0; tries < blockCount; tries++) {
      const first = firstPort + (nextBlock++ % blockCount) * blockSize;
      const guard = await listenAt(first, "127.0.0.1");
      if (guard === undefined) continue;
      guard.unref();
      this.#guards.push(guard);
      return Array.from({ length: blockSize - 1 }, (_, index) => first + 1 + index);
    }
    throw new EnsembleError(`no free ports from ${firstPort} to ${lastPort}`);
  }
}

/**
 * Returns `count` consecutive ports on 127.0.0.1. Skipping a port would put its server into the usual connect string.
 *
 * @throws EnsembleError if one of them is not free
 */
export async function consecutivePorts(first: number, count: number): Promise<number[]> {
  const ports = Array.from({ length: count }, (_, index) => first + index);
  for (const port of ports) {
    if (port <= 65_535 && (await isFree(port))) continue;
    const problem = port > 65_535 ? "is above 65535" : "is in use or reserved";
    throw new EnsembleError(`client port ${port} ${problem}; pass another firstPort, or --port to quorate ensemble up`);
  }
  return ports;
}

export function isFree(port: number): Promise<boolean> {
  return canListen(port, "127.0.0.1");
}

/**
 * Whether a host is this machine. Checked by listening on it, because the system's interface list omits interfaces that
 * are down.
 */
export function isOwnAddress(host: string): Promise<boolean> {
  return canListen(0, host);
}

async function canListen(port: number, host: string): Promise<boolean> {
  const server = await listenAt(port, host);
  if (server !== undefined) await closed(server);
  return server !== undefined;
}

/** @returns undefined if listening fails */
function listenAt(port: number, host: string): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", () => resolve(undefined));
    // Without `exclusive`, the workers of node:cluster would share one port.
    server.listen({ port, host, exclusive: true }, () => resolve(server));
  });
}

function closed(server: Server): Promise<void> {
  return new Promise((resolve) => server.close(() => resolve()));
}
