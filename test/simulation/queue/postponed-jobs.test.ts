import { connect } from "@quorate/core";
import { Queue, type QueueItem } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { sleep } from "../../support/sleep.ts";
import { runs } from "../support/runs.ts";
import { eventually } from "../support/storm.ts";

test.for([1, 2])("run() completes every postponed job during graceful restarts, with maxAttempts %d", (maxAttempts) =>
  simulate(runs(12), async (world) => {
    const { connectString } = world.ensemble();
    const deliveries = new Map<number, number>();
    const attempts = new Set<number>();
    const postponeTwice = (item: QueueItem<number>): Promise<void> => {
      const count = (deliveries.get(item.value) ?? 0) + 1;
      deliveries.set(item.value, count);
      attempts.add(item.attempts);
      return count <= 2 ? item.release({ delayMs: 100, countAttempt: false }) : sleep(20);
    };
    const queue = new Queue<number>(await connect(connectString), "/q");
    for (const name of ["a", "b", "c"]) {
      world.process(name, async () => {
        for (let restarts = 0; restarts <= 10; restarts++) {
          const client = await connect(connectString);
          if (restarts < 10) setTimeout(() => void client.drain().then(() => client.close()), 10 + Math.random() * 40);
          await new Queue<number>(client, "/q", { maxAttempts }).run(postponeTwice, { concurrency: 4 });
        }
      });
    }
    await queue.putMany(Array.from({ length: 100 }, (_, index) => index));
    await eventually(world, async () => {
      expect([...deliveries.values()]).toEqual(Array.from({ length: 100 }, () => 3));
      expect(await queue.size()).toBe(0);
    });
    expect(Math.min(...attempts)).toBe(1);
  }),
);
