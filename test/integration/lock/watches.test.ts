import { type Client, connect, type Lease } from "@quorate/core";
import { Mutex, Semaphore } from "@quorate/lock";
import { afterAll, beforeAll, beforeEach, expect, inject, test } from "vitest";
import { watchersBelow } from "../../support/client/watched-paths.ts";
import { eventually } from "../../support/eventually.ts";
import { contendersAt, waitForContenders } from "../../support/recipes/lock-queue.ts";
import { ownPath } from "../../support/servers/own-path.ts";

const { members } = inject("zookeeper");
const contenders = 12;

/** One client for each contender, spread over the members, because the servers report watches by session. */
let clients: Client[];
let observer: Client;
let path: string;

beforeAll(async () => {
  const at = (index: number): Promise<Client> => connect(members[index % members.length] as string);
  clients = await Promise.all(Array.from({ length: contenders }, (_, index) => at(index)));
  observer = await at(0);
});

afterAll(async () => {
  await Promise.all([...(clients ?? []), observer].map((client) => client?.close()));
});

beforeEach(async () => {
  path = `${await ownPath(observer)}/lock`;
});

/** For each queued znode, the indexes of the clients that watch it according to the servers. */
async function watchers(directory: string, contenderNames: readonly string[]): Promise<number[][]> {
  const found = await watchersBelow(members, directory);
  return contenderNames.map((name) => {
    const sessions = found.get(`${directory}/${name}`) ?? new Set();
    return clients.flatMap(({ session }, index) => (sessions.has(session.id) ? [index] : []));
  });
}

async function queue(directory: string, acquire: (client: Client) => Promise<Lease>): Promise<Promise<Lease>[]> {
  const waiting: Promise<Lease>[] = [];
  for (const [index, client] of clients.entries()) {
    const lease = acquire(client);
    lease.catch(() => {});
    waiting.push(lease);
    await waitForContenders(observer, directory, index + 1);
  }
  return waiting;
}

/** Each client watches its own znode and the two before it. */
const inThrees = Array.from({ length: contenders }, (_, index) =>
  [index, index + 1, index + 2].filter((watcher) => watcher < contenders),
);

test("each znode of a mutex is watched only by its owner and two successors, so a release wakes two waiters", async () => {
  const waiting = await queue(path, (client) => new Mutex(client, path).acquire());
  const contenderNames = await contendersAt(observer, path);
  await eventually(async () => expect(await watchers(path, contenderNames)).toEqual(inThrees));
  await (await waiting[0])?.release();
  const next = await waiting[1];
  await observer.sync(path);
  // The other watches are unchanged, so no other waiter was notified.
  expect(await watchers(path, contenderNames)).toEqual([[], ...inThrees.slice(1)]);
  await next?.release();
  for (const lease of waiting.slice(2)) await (await lease).release();
  await eventually(async () => (await watchersBelow(members, path)).size === 0);
});

test("each waiter of a semaphore watches only its own queue znode and the two before it", async () => {
  const semaphoreOf = (client: Client): Semaphore => new Semaphore(client, path, { limit: 1 });
  const held = await semaphoreOf(observer).acquire();
  const directory = `${path}/locks`;
  const waiting = await queue(directory, (client) => semaphoreOf(client).acquire());
  const contenderNames = await contendersAt(observer, directory);
  await eventually(async () => expect(await watchers(directory, contenderNames)).toEqual(inThrees));
  await held.release();
  for (const lease of waiting) await (await lease).release();
  await waitForContenders(observer, directory, 0);
  await eventually(async () => (await watchersBelow(members, path)).size === 0);
});
