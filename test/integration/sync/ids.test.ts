import { type Client, connect } from "@quorate/core";
import { AtomicCounter, IdGenerator, WorkerId } from "@quorate/sync";
import { afterAll, beforeAll, beforeEach, describe, expect, inject, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { failureOf } from "../../support/failures.ts";
import { ownPath } from "../../support/servers/own-path.ts";

const { members } = inject("zookeeper");

/** Spread across the servers. */
let clients: [Client, Client, Client];
let path: string;

beforeAll(async () => {
  const to = (index: number): Promise<Client> => connect(members[index % members.length] as string);
  clients = await Promise.all([to(0), to(1), to(2)]);
});

afterAll(async () => {
  await Promise.all((clients ?? []).map((client) => client.close()));
});

beforeEach(async () => {
  path = `${await ownPath(clients[0])}/deep/ids`;
});

async function children(): Promise<readonly string[]> {
  await clients[0].sync(path, { quorum: true });
  return clients[0].children(path);
}

describe("WorkerId", () => {
  test("acquire() gives each id to exactly one of the callers that start together", async () => {
    const calls = clients.flatMap((client) =>
      Array.from({ length: 8 }, () => WorkerId.acquire(client, path, { count: 24 })),
    );
    const workers = await Promise.all(calls);
    expect(workers.map(({ id }) => id).sort((a, b) => a - b)).toEqual([...calls.keys()]);
    expect(await children()).toHaveLength(24);
    await Promise.all(workers.map((worker) => worker.release()));
    expect(await children()).toEqual([]);
  });

  test("acquire() waits in order of arrival while all ids are held, and leaves nothing after a timeout", async () => {
    const [a, b, c] = clients;
    const holder = await WorkerId.acquire(a, path, { count: 1 });
    const first = WorkerId.acquire(b, path, { count: 1 });
    await eventually(async () => (await children()).some((name) => name.includes("waiter-")));
    const second = WorkerId.acquire(c, path, { count: 1 });
    await eventually(async () => (await children()).filter((name) => name.includes("waiter-")).length === 2);
    expect(await failureOf(WorkerId.acquire(a, path, { count: 1, timeoutMs: 50 }))).toMatchObject({ code: "TIMEOUT" });
    await holder.release();
    const next = await first;
    expect(next.fencingToken).toBeGreaterThan(holder.fencingToken);
    await next.release();
    await (await second).release();
    await eventually(async () => (await children()).length === 0);
  });

  test("acquire() uses every other free id before it returns a released one again", async () => {
    await using held = await WorkerId.acquire(clients[0], path, { count: 4 });
    const steps: number[] = [];
    for (const client of [...clients, ...clients]) {
      await using worker = await WorkerId.acquire(client, path, { count: 4 });
      steps.push((worker.id - held.id + 4) % 4);
    }
    expect(steps).toEqual([1, 2, 3, 1, 2, 3]);
  });

  test.for(["znode", "directory"])(
    "a lease whose %s is deleted is lost, and does not affect the next holder",
    async (what) => {
      const [a, b] = clients;
      const old = await WorkerId.acquire(b, path, { count: 1 });
      await old.transaction().create(`${path}-before`).commit();
      const [name] = await children();
      await a.delete(what === "znode" ? `${path}/${name}` : path, { recursive: true });
      await using next = await WorkerId.acquire(a, path, { count: 1 });
      await eventually(() => old.signal.aborted);
      expect(old.signal.reason).toMatchObject({ code: "LEASE_LOST", reason: "node-deleted" });
      expect(await failureOf(() => old.transaction().create(`${path}-after`).commit())).toMatchObject({
        code: "LEASE_LOST",
      });
      await old.release();
      expect(await children()).toHaveLength(1);
      expect(() => next.assertHeld()).not.toThrow();
    },
  );
});

describe("IdGenerator", () => {
  test("next() returns unique, increasing ids to concurrent callers on all servers", async () => {
    const lists = await Promise.all(
      clients.map((client) => {
        const generator = new IdGenerator(client, path, { blockSize: 7 });
        return Promise.all(Array.from({ length: 200 }, () => generator.next()));
      }),
    );
    expect(new Set(lists.flat()).size).toBe(600);
    for (const ids of lists) expect(ids).toEqual([...ids].sort((a, b) => Number(a - b)));
    const reserved = await new AtomicCounter(clients[0], path).get();
    expect(lists.flat().filter((id) => id < 1n || id > reserved)).toEqual([]);
  });
});
