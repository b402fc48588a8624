import { type Client, connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { type Effects, Queue } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { expect, test, vi } from "vitest";
import type { AnyLease } from "../support/any-lease.ts";

const path = "/export/lock";
const isDirectory = { code: "INVALID_ARGUMENT", message: expect.stringContaining("/export is a directory") };
const textOf = async (client: Client, at: string) => Buffer.from((await client.get(at)).data ?? []).toString();

const leases: Record<string, (client: Client) => Promise<AnyLease>> = {
  Mutex: (client) => new Mutex(client, path).acquire(),
  "Mutex with handOffs": (client) => new Mutex(client, path, { handOffs: 8 }).acquire(),
  ReadWriteLock: (client) => new ReadWriteLock(client, path).write.acquire(),
  MultiLock: (client) => new MultiLock(client, ["/a", path]).acquire(),
  Semaphore: (client) => new Semaphore(client, path, { limit: 2 }).acquire({ permits: 2 }),
  LeaderLatch: async (client) => (await new LeaderLatch(client, path).terms().next()).value as AnyLease,
  Queue: async (client) => {
    const queue = new Queue(client, path);
    await queue.put("job");
    return queue.take();
  },
};

test.each(Object.entries(leases))("commit() of a %s rejects a set() of a container above it", (_, acquire) =>
  simulate({ seed: 1 }, async (world) => {
    const client = await connect(world.ensemble({ members: 1 }).connectString);
    const lease = await acquire(client);
    for (const options of [{}, { version: 0 }]) {
      const transaction = lease.transaction().create("/other").set("/export", "1", options);
      await expect(transaction.commit()).rejects.toMatchObject(isDirectory);
    }
    expect([await textOf(client, "/export"), await client.exists("/other")]).toEqual(["", undefined]);
  }),
);

test.each([
  ["a plain", (effects: Effects) => effects.create("/other").set("/export", "1")],
  ["an async", async (effects: Effects) => effects.create(await Promise.resolve("/other")).set("/export", "1")],
])("ack() rejects a set() of a container above the queue in %s function, and the item stays held", (_, add) =>
  simulate({ seed: 1 }, async (world) => {
    const client = await connect(world.ensemble({ members: 1 }).connectString);
    const queue = new Queue(client, path);
    await queue.put("job", { key: "monthly" });
    const item = await queue.take();
    await expect(item.ack({ with: add })).rejects.toMatchObject(isDirectory);
    expect([await textOf(client, "/export"), await client.exists("/other")]).toEqual(["", undefined]);
    await item.ack();
    expect(await queue.list()).toEqual([]);
  }),
);

test.each([
  ["/export", 1],
  ["/exp", 0],
])("ack() stores a set() of %s, which was created with data, after %i reads", (target, reads) =>
  simulate({ seed: 1 }, async (world) => {
    const client = await connect(world.ensemble({ members: 1 }).connectString);
    await client.create(target, "0");
    const queue = new Queue(client, path);
    await queue.put("job");
    const item = await queue.take();
    const get = vi.spyOn(client.session, "get");
    await item.ack({ with: (effects) => effects.set(target, "1") });
    expect(get).toHaveBeenCalledTimes(reads);
    expect(await textOf(client, target)).toBe("1");
  }),
);

test("commit() rejects a set() that would replace a leader's proclamation", () =>
  simulate({ seed: 1 }, async (world) => {
    const client = await connect(world.ensemble({ members: 1 }).connectString);
    await new LeaderLatch(client, path).run(async (term) => {
      await term.proclaim("address");
      await expect(term.transaction().set(path, "1").commit()).rejects.toThrow("is an election's container");
    });
  }));

/** A lock below a znode that was created with data. */
async function lockBelowValue(connectString: string) {
  const client = await connect(connectString);
  await client.create("/export", "0");
  return { client, lease: await new Mutex(client, path).acquire() };
}

test("commits that set a znode above the lock apply in call order, before a later release()", () =>
  simulate({ seed: 1, runs: 5 }, async (world) => {
    const client = await connect(world.ensemble({ members: 1 }).connectString);
    await client.create("/export", "0");
    // The check of /export/jobs takes longer, because it has to find this descendant.
    await client.create("/export/jobs/kept", "x", { parents: true });
    const lease = await new Mutex(client, "/export/jobs/lock").acquire();
    await Promise.all([
      lease.transaction().set("/export/jobs", "1").set("/export", "1").commit({ timeoutMs: 5_000 }),
      lease.transaction().set("/export", "2").commit(),
      lease.release(),
    ]);
    expect(await textOf(client, "/export")).toBe("2");
  }));

test("commit() that aborts while it reads a znode above the lock applies nothing, and says so", () =>
  simulate({ seed: 1 }, async (world) => {
    const { client, lease } = await lockBelowValue(world.ensemble({ members: 1 }).connectString);
    const controller = new AbortController();
    const committing = lease.transaction().set("/export", "1").commit({ signal: controller.signal });
    controller.abort();
    await expect(committing).rejects.toMatchObject({ name: "AbortedError", op: "transaction", outcome: "not-applied" });
    await lease.release();
    expect(await textOf(client, "/export")).toBe("0");
  }));

test("commit() of a set() elsewhere is sent before a later request", () =>
  simulate({ seed: 1 }, async (world) => {
    const { client, lease } = await lockBelowValue(world.ensemble({ members: 1 }).connectString);
    await client.create("/exp", "0");
    const [, text] = await Promise.all([
      lease.transaction().set("/exp", "1").set("/", "1").commit(),
      textOf(client, "/exp"),
    ]);
    expect(text).toBe("1");
  }));

test("commit() of a set() above the lock stores the bytes of its call, although the caller then reuses them", () =>
  simulate({ seed: 1 }, async (world) => {
    const { client, lease } = await lockBelowValue(world.ensemble({ members: 1 }).connectString);
    const bytes = Buffer.from("1");
    const committing = lease.transaction().set("/export", bytes).commit();
    bytes.write("2");
    await committing;
    expect(await textOf(client, "/export")).toBe("1");
  }));
