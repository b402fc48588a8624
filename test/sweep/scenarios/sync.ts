import {
  AtomicCounter,
  Barrier,
  CountDownLatch,
  DoubleBarrier,
  IdGenerator,
  SharedValue,
  WorkerId,
} from "@quorate/sync";
import { expect } from "vitest";
import { sleep } from "../../support/sleep.ts";
import type { Call, Scenario } from "../support/scenario.ts";
import { contend, pair } from "../support/steps.ts";

export const syncScenarios: readonly Scenario[] = [
  {
    name: "Barrier",
    recoversWrites: true,
    start(scene) {
      const { reads, writes, waits, meanwhile } = scene;
      const [mine, theirs] = pair(scene, (client) => new Barrier(client, "/deep/barrier"));
      return async () => {
        await theirs.remove();
        await writes(
          (call) => mine.set(call),
          () => theirs.isSet(),
        );
        await reads(
          (call) => mine.isSet(call),
          (isSet) => expect(isSet).toBe(true),
        );
        await writes(
          (call) => mine.remove(call),
          async () => !(await theirs.isSet()),
        );
        await theirs.set();
        meanwhile(() => sleep(50).then(() => theirs.remove()));
        await waits((call) => mine.wait(call));
        expect(await theirs.isSet()).toBe(false);
      };
    },
  },
  {
    name: "DoubleBarrier",
    start(scene) {
      const { waits, releases, meanwhile, defer } = scene;
      const [mine, theirs] = pair(scene, (client, id) => new DoubleBarrier(client, "/gate", { members: 2, id }));
      return async () => {
        // If the client under test misses a round, it needs a partner for the next one.
        meanwhile(async (call) => {
          for (;;) {
            await using _stay = await theirs.enter(call);
            await sleep(50);
            await theirs.leave(call);
          }
        });
        await sleep(10);
        const stay = await waits((call) => mine.enter(call));
        defer(() => releases(stay));
        // A member whose znode cannot be read is listed by its name, not by its id.
        expect(stay.members.length).toBeGreaterThanOrEqual(2);
        let attempts = 0;
        await waits(async (call) => {
          // An aborted leave() has ended the stay, so there is nothing to retry.
          if (++attempts === 1) expect(await mine.leave(call)).toMatchObject({ members: stay.members.length });
        });
      };
    },
  },
  {
    name: "CountDownLatch",
    recoversWrites: true,
    hasAcl: true,
    start(scene) {
      const { acl, reads, writes, waits, meanwhile } = scene;
      const [mine, theirs] = pair(scene, (client) => new CountDownLatch(client, "/deep/latch", { count: 2, acl }));
      return async (round) => {
        if (round > 1) await theirs.reset();
        await writes(
          (call) => mine.countDown(call),
          async () => 2 - (await theirs.count()),
        );
        await reads(
          (call) => mine.count(call),
          (count) => expect(count).toBe(1),
        );
        meanwhile(() => sleep(50).then(() => theirs.countDown()));
        await waits((call) => mine.wait(call));
        expect(await theirs.count()).toBe(0);
        await writes(
          (call) => mine.reset(call),
          async () => (await theirs.count()) === 2,
        );
      };
    },
  },
  {
    name: "AtomicCounter",
    samplesLateWrites: true,
    hasAcl: true,
    start(scene) {
      const { acl, reads, writes } = scene;
      const [mine, theirs] = pair(scene, (client) => new AtomicCounter(client, "/deep/count", { acl }));
      const changes = async (amount: number, call: Call<Promise<{ readonly after: bigint }>>): Promise<void> => {
        const before = await theirs.get();
        const { after } = await writes(call, async () => Number((await theirs.get()) - before) / amount);
        expect(after).toBe(before + BigInt(amount));
      };
      return async () => {
        await changes(1, (call) => mine.increment(call));
        await changes(5, (call) => mine.add(5, call));
        await theirs.set(10);
        await changes(-1, (call) => mine.decrement(call));
        await changes(-2, (call) => mine.subtract(2, call));
        await changes(3, (call) => mine.compareAndSet(7, 10, call));
        await changes(10, (call) => mine.set(20, call));
        await reads(
          (call) => mine.get(call),
          (value) => expect(value).toBe(20n),
        );
      };
    },
  },
  {
    name: "SharedValue that writes",
    samplesLateWrites: true,
    hasAcl: true,
    start(scene) {
      const { acl, reads, writes } = scene;
      const [mine, theirs] = pair(
        scene,
        (client) => new SharedValue<number>(client, "/deep/value", { initial: 0, acl }),
      );
      const stored = async (): Promise<number> => (await theirs.get()).value;
      return async (round) => {
        await writes(
          (call) => mine.set(100 * round, call),
          async () => (await stored()) === 100 * round,
        );
        await writes(
          (call) => mine.edit((value) => value + 1, call),
          async () => (await stored()) - 100 * round,
        );
        const seen = await reads(
          (call) => mine.get(call),
          ({ value }) => expect(value).toBe(100 * round + 1),
        );
        const { swapped } = await writes(
          (call) => mine.compareAndSet(seen, -1, call),
          async () => (await stored()) === -1,
        );
        expect(swapped, "swapped").toBe(true);
      };
    },
  },
  {
    name: "SharedValue that watches",
    start(scene) {
      const [mine, theirs] = pair(scene, (client) => new SharedValue<number>(client, "/value"));
      return async (round) => {
        const states = scene.watches((call) => mine.watch(call));
        await scene.until(() => states.length > 0);
        await theirs.set(round);
        await scene.until(() => states.at(-1)?.value === round);
      };
    },
  },
  {
    name: "IdGenerator",
    restartsAfterRestore: true,
    hasAcl: true,
    start(scene) {
      const [mine, theirs] = pair(scene, (client) => new IdGenerator(client, "/ids", { blockSize: 2, acl: scene.acl }));
      const ids: bigint[] = [];
      return async () => {
        for (let count = 0; count < 3; count++) {
          ids.push(await scene.writes((call) => mine.next(call)), await theirs.next());
          expect(new Set(ids).size).toBe(ids.length);
        }
      };
    },
  },
  {
    name: "WorkerId under contention",
    holdsLeases: true,
    start: (scene) => () =>
      contend(scene, {
        mine: (call) => WorkerId.acquire(scene.client, "/workers", { count: 1, ...call }),
        theirs: (call) => WorkerId.acquire(scene.other, "/workers", { count: 1, ...call }),
      }),
  },
];
