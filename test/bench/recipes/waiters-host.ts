/** Enqueues many waiters for one lock, reports their cost, and passes the lock from each to the next. */
import { type Client, connect, type Lease } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { growthOfEach, memory } from "./memory.ts";
import { serveCommands } from "./serve-commands.ts";

let held: Lease | undefined;
let onTurn: (lease: Lease) => void = () => {};

/** Opens one session per server. Returns when every waiter is enqueued and has set its watches. */
async function wait(servers: string, path: string, count: number): Promise<object> {
  const clients = await Promise.all(
    servers.split(",").map((server) => connect(server, { operationTimeoutMs: 120_000 })),
  );
  const [first] = clients as [Client];
  const before = memory();
  const start = performance.now();
  for (let index = 0; index < count; index++) {
    const mutex = new Mutex(clients[index % clients.length] as Client, path);
    void mutex.acquire().then((lease) => onTurn(lease));
  }
  // The current holder has a znode too.
  while (((await first.exists(path))?.numChildren ?? 0) <= count) await pause(50);
  await Promise.all(clients.map((client) => client.sync(path)));
  await pause(500);
  const elapsedMs = performance.now() - start;
  return { elapsedMs, ...growthOfEach(before, memory(), count) };
}

/** Releases the current lease, if any, and returns when the next waiter holds the lock. */
async function pass(): Promise<object> {
  const next = new Promise<Lease>((resolve) => {
    onTurn = resolve;
  });
  const start = performance.now();
  await held?.release();
  held = await next;
  return { elapsedMs: performance.now() - start };
}

function pause(delayMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, delayMs));
}

await serveCommands({ wait, pass });
