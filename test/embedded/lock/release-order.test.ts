import { type Client, connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { Queue } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { type AnyLease } from "../../support/any-lease.ts";

const leases: Record<string, (client: Client) => Promise<AnyLease>> = {
  Mutex: (client) => new Mutex(client, "/lock").acquire(),
  "Mutex with handOffs": (client) => new Mutex(client, "/lock", { handOffs: 8 }).acquire(),
  MultiLock: (client) => new MultiLock(client, ["/a", "/b"]).acquire(),
  Semaphore: (client) => new Semaphore(client, "/semaphore", { limit: 2 }).acquire({ permits: 2 }),
  LeaderLatch: async (client) => (await new LeaderLatch(client, "/leader").terms().next()).value as AnyLease,
  Queue: async (client) => {
    const queue = new Queue(client, "/queue");
    await queue.put("job");
    return queue.take();
  },
};

test.each(Object.entries(leases))("release() of a %s does not overtake a commit that is being retried", (_, acquire) =>
  simulate({ seed: 1, runs: 5 }, async (world) => {
    const ensemble = world.ensemble({ members: 1 });
    const client = await connect(ensemble.connectString);
    const lease = await acquire(client);
    ensemble.throttle(1, 1);
    const committing = lease.transaction().create("/written").commit();
    await world.run("1s");
    ensemble.throttle(1, 0);
    await Promise.all([committing, lease.release()]);
    expect(await client.exists("/written")).toBeDefined();
  }),
);

test("release() of a write lock does not overtake an earlier downgrade()", () =>
  simulate({ seed: 1 }, async (world) => {
    const client = await connect(world.ensemble({ members: 1 }).connectString);
    const lock = new ReadWriteLock(client, "/lock");
    const writer = await lock.write.acquire();
    const [reader] = await Promise.all([writer.downgrade(), writer.release()]);
    reader.assertHeld();
    expect((await lock.holders()).map(({ mode }) => mode)).toEqual(["read"]);
  }));
