/**
 * Runs the requested scenarios with Quorate's recipes. This file defines the scenarios; the other hosts implement the
 * same ones.
 */
import { type Client, connect } from "@quorate/core";
import { LeaderLatch, type Term } from "@quorate/leader";
import { Mutex, Semaphore } from "@quorate/lock";
import { httpCommand, type LockSession } from "./http-server.ts";
import { clientOf, clientsOf, inLanes, measured, pause } from "./quorate-clients.ts";
import { fleetCommands } from "./quorate-fleet.ts";
import { closedLoop, openLoop } from "./quorate-overload.ts";
import { share } from "./quorate-shards.ts";
import { distributed, drained, increments, queued } from "./quorate-sync.ts";
import { arrivals, fanOut, views } from "./quorate-views.ts";
import { serveCommands } from "./serve-commands.ts";

const mutexes = new Map<Client, Map<string, Mutex>>();

/** @param handOffs 0 for none */
function mutexOf(client: Client, path: string, handOffs: number): Mutex {
  const own = mutexes.get(client) ?? new Map<string, Mutex>();
  const mutex = own.get(path) ?? new Mutex(client, path, { handOffs: handOffs || undefined });
  mutexes.set(client, own.set(path, mutex));
  return mutex;
}

/** Acquires and releases locks in `lanes` concurrent loops, which use the clients and the locks round-robin. */
async function cycles(
  servers: string,
  base: string,
  clientCount: number,
  locks: number,
  lanes: number,
  count: number,
  handOffs: number,
): Promise<object> {
  const all = await clientsOf(servers, clientCount);
  const latenciesUs = new Float64Array(count);
  return measured(latenciesUs, () =>
    inLanes(lanes, count, async (index, lane) => {
      const mutex = mutexOf(all[lane % clientCount] as Client, `${base}/lock-${index % locks}`, handOffs);
      const start = performance.now();
      const lease = await mutex.acquire();
      await lease.release();
      latenciesUs[index] = (performance.now() - start) * 1000;
    }),
  );
}

/**
 * `count` new sessions with the default timeout wait for a held mutex. Measures the time from its release until each
 * has had its turn.
 *
 * @param isWarm 1 if each session takes the mutex once beforehand
 */
async function backlog(servers: string, base: string, count: number, waitMs: number, isWarm: number): Promise<object> {
  const path = `${base}/lock`;
  const addresses = servers.split(",");
  const all = await Promise.all(
    Array.from({ length: count }, (_, index) => connect(addresses[index % addresses.length] ?? servers)),
  );
  const own = all.map((client) => new Mutex(client, path));
  if (isWarm === 1) await Promise.all(own.map(async (mutex) => (await mutex.acquire()).release()));
  const held = await new Mutex(await clientOf(servers, 0), path).acquire();
  const latenciesUs = new Float64Array(count);
  let previous = 0;
  const turns = own.map(async (mutex, index) => {
    const lease = await mutex.acquire();
    latenciesUs[index] = (performance.now() - previous) * 1000;
    previous = performance.now();
    await lease.release();
  });
  await pause(waitMs);
  const result = await measured(latenciesUs, () => {
    previous = performance.now();
    return Promise.all([held.release(), ...turns]);
  });
  await Promise.all(all.map((client) => client.close()));
  return result;
}

/** Holds permits of one semaphore in `lanes` concurrent loops, which use the clients round-robin. */
async function permits(
  servers: string,
  base: string,
  clientCount: number,
  limit: number,
  lanes: number,
  count: number,
  holdMs: number,
): Promise<object> {
  const all = await clientsOf(servers, clientCount);
  const semaphores = all.map((client) => new Semaphore(client, `${base}/semaphore`, { limit }));
  const latenciesUs = new Float64Array(count);
  return measured(latenciesUs, () =>
    inLanes(lanes, count, async (index, lane) => {
      const start = performance.now();
      const lease = await (semaphores[lane % clientCount] as Semaphore).acquire();
      await pause(holdMs);
      await lease.release();
      latenciesUs[index] = (performance.now() - start) * 1000;
    }),
  );
}

/**
 * Two candidates contend, and the leader resigns `count` times. Measures the time until the other candidate is
 * notified.
 */
async function handOvers(servers: string, base: string, count: number): Promise<object> {
  const path = `${base}/latch`;
  const observer = await clientOf(servers, 2);
  const latches = await Promise.all([0, 1].map(async (index) => new LeaderLatch(await clientOf(servers, index), path)));
  const terms = latches.map((latch) => latch.terms());
  const nextTerm = async (index: number): Promise<{ term: Term; at: number }> => {
    const { value } = await (terms[index % 2] as AsyncIterator<Term>).next();
    return { term: value as Term, at: performance.now() };
  };
  const latenciesUs = new Float64Array(count);
  let { term } = await nextTerm(0);
  let following = nextTerm(1);
  const result = await measured(latenciesUs, async () => {
    for (let index = 0; index < count; index++) {
      while ((await observer.children(path)).length < 2) await pause(1);
      await pause(5);
      const start = performance.now();
      void term.release();
      const next = await following;
      latenciesUs[index] = (next.at - start) * 1000;
      term = next.term;
      following = nextTerm(index);
    }
  });
  await Promise.all(terms.map(async (iterator) => iterator.return?.()));
  return result;
}

async function openLockSession(server: string): Promise<LockSession> {
  const client = await connect(server, { sessionTimeoutMs: 30_000 });
  return { run: (path, callback) => new Mutex(client, path).run(callback), close: () => client.close() };
}

await serveCommands({
  cycles,
  backlog,
  permits,
  http: httpCommand(openLockSession),
  handOvers,
  views,
  arrivals,
  fanOut,
  increments,
  queued,
  distributed,
  drained,
  share,
  closedLoop,
  openLoop,
  ...fleetCommands,
});
