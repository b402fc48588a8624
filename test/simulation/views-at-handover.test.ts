import { ConfigWatcher } from "@quorate/config";
import { type Client, connect, wireDriver } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, it } from "vitest";
import { addStalledWaiter, lockNewKeys } from "../support/recipes/lock-shortcuts.ts";
import { sleep } from "../support/sleep.ts";
import { distantTransport } from "./support/distant-transport.ts";
import { runs } from "./support/runs.ts";

const roundTripMs = 40;

async function setUp(connectString: string) {
  const near = await connect(connectString);
  const far = await connect(connectString, { driver: wireDriver({ transport: distantTransport(roundTripMs) }) });
  await Promise.all([near.create("/config", "0"), near.create("/lock")]);
  return { near, far, config: await ConfigWatcher.open(far, "/config") };
}

const recipes = {
  Mutex: (client, work) => new Mutex(client, "/lock").run(work),
  MultiLock: (client, work) => new MultiLock(client, ["/lock"]).run(work),
  ReadWriteLock: (client, work) => new ReadWriteLock(client, "/lock").write.run(work),
  Semaphore: (client, work) => new Semaphore(client, "/lock", { limit: 1 }).run(work),
  LeaderLatch: async (client, work) => {
    const stop = new AbortController();
    const running = new LeaderLatch(client, "/lock").run(() => work().then(() => stop.abort()), {
      signal: stop.signal,
    });
    await expect(running).rejects.toMatchObject({ code: "ABORTED" });
  },
} satisfies Record<string, (client: Client, work: () => Promise<unknown>) => Promise<unknown>>;

describe.for(["3.9.6", "3.5.10"])("on ZooKeeper %s", (version) => {
  describe.for(Object.entries(recipes))("%s", ([, run]) => {
    it.for([
      { when: "waits in the queue", delayMs: 1_000 },
      { when: "has its create in flight", delayMs: 0 },
    ])("a view has the predecessor's last write if the successor $when", ({ delayMs }) =>
      simulate(runs(2), async (world) => {
        const { near, far, config } = await setUp(world.ensemble({ members: 1, version }).connectString);
        let seen: unknown;
        let successor: Promise<unknown> | undefined;
        await run(near, async () => {
          successor = run(far, async () => (seen = config.value));
          await sleep(delayMs);
          await near.set("/config", "1");
          await near.set("/config", "2");
        });
        await successor;
        expect(seen).toBe(2);
      }),
    );
  });

  it("a view has the last write before a lock whose directory is predicted", () =>
    simulate(runs(2), async (world) => {
      const { near, far, config } = await setUp(world.ensemble({ members: 1, version }).connectString);
      await lockNewKeys(far, "/lock");
      const seen = new Mutex(far, "/lock/key").run(() => config.value);
      await near.set("/config", "1");
      expect(await seen).toBe(1);
    }));

  it("a view has the predecessor's last write if a semaphore admits the successor out of turn", () =>
    simulate(runs(2), async (world) => {
      const { near, far, config } = await setUp(world.ensemble({ members: 1, version }).connectString);
      const lease = await new Semaphore(near, "/lock", { limit: 2 }).acquire({ permits: 2 });
      await addStalledWaiter(near, "/lock", 2);
      const seen = new Semaphore(far, "/lock", { limit: 2 }).run(() => config.value);
      await near.set("/config", "1");
      await lease.release();
      expect(await seen).toBe(1);
    }));

  it("a view that never stops reading delays acquire() only by the reads in flight", () =>
    simulate(runs(2), async (world) => {
      const { near, far } = await setUp(world.ensemble({ members: 1, version }).connectString);
      const writes = setInterval(() => void near.set("/config", "1").catch(() => {}), 5);
      await sleep(200);
      const start = world.now;
      await new Mutex(far, "/lock").acquire();
      clearInterval(writes);
      expect((world.now - start) / roundTripMs).toBeLessThan(version === "3.9.6" ? 2.5 : 3.5);
    }));
});
