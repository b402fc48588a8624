import type { Client } from "@quorate/core";
import { Queue, type QueueItem } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import type { SimulatedWorld } from "../../../packages/testing/src/simulation/world.ts";
import { setHardQuota } from "../../support/servers/hard-quota.ts";
import { sleep } from "../../support/sleep.ts";
import { connected, quick } from "../support/connected.ts";

async function fullQueue(client: Client, values: readonly string[]): Promise<Queue<string>> {
  const queue = new Queue<string>(client, "/queue");
  await queue.putMany(values);
  await sleep(500);
  await setHardQuota(client, "/queue", { count: 1, bytes: 1 });
  return queue;
}

test.for(["killed", "paused"] as const)(
  "at a hard quota an item has one holder, and is redelivered after its consumer is %s",
  async (fate) => {
    await simulate({ seed: 1 }, async (world) => {
      const zookeeper = world.ensemble({ ...quick, enforceQuota: true });
      const items: QueueItem<string>[] = [];
      let isFirstValid = true;
      const first = world.process("first", async () => {
        items.push(await (await fullQueue(await connected(zookeeper), ["job"])).take());
      });
      world.process("second", async () => {
        await sleep(5_000);
        const item = await new Queue<string>(await connected(zookeeper), "/queue").take();
        isFirstValid = (items[0]?.validUntil ?? 0) > performance.now();
        await item.ack();
        items.push(item);
      });
      await world.run("2m");
      expect(items.map(({ attempts, signal }) => [attempts, signal.aborted])).toEqual([[1, false]]);
      if (fate === "killed") first.kill();
      else first.pause();
      await world.run("1m");
      expect(items.map(({ value, attempts }) => [value, attempts])).toEqual([
        ["job", 1],
        ["job", 2],
      ]);
      expect(isFirstValid).toBe(false);
    });
  },
);

test("at a hard quota the lease ends while the session lives, when its renewals fail", async () => {
  await simulate({ seed: 1 }, async (world) => {
    const zookeeper = world.ensemble({ ...quick, enforceQuota: true });
    let reason: unknown;
    world.process("consumer", async () => {
      const client = await connected(zookeeper);
      const item = await (await fullQueue(client, ["job"])).take();
      await client.setAcl(`/queue/items/${item.id}`, [{ perms: 3, id: { scheme: "world", id: "anyone" } }]);
      await sleep(20_001);
      reason = item.signal.reason;
    });
    await world.run("30s");
    expect(reason).toMatchObject({ code: "LEASE_LOST", reason: "deadline-passed" });
  });
});

test("at a hard quota a renewal that follows the commit of ack() does not abort the item's signal", async () => {
  await simulate({ seed: 1 }, async (world) => {
    const zookeeper = world.ensemble({ ...quick, members: 1, enforceQuota: true });
    const item = await (await fullQueue(await connected(zookeeper), ["job"])).take();
    const { network, current } = world as SimulatedWorld;
    network.link(zookeeper.member(1).host, current).delayMs = 50;
    // The first renewal is due after 4 s. It gets its response while the commit reads the time of its create.
    await sleep(3_990);
    await item.ack({ with: (writes) => writes.create("/result-", "done", { mode: "persistent-sequential" }) });
    await sleep(30_000);
    expect(item.signal.reason).toBeUndefined();
  });
});

test("at a hard quota an item that cannot be dead-lettered stays, and does not block the others", async () => {
  await simulate({ seed: 1 }, async (world) => {
    const zookeeper = world.ensemble({ ...quick, enforceQuota: true });
    const seen: string[] = [];
    let left: unknown;
    world.process("consumer", async () => {
      const client = await connected(zookeeper);
      await new Queue<string>(client, "/queue").put("delayed", { delayMs: 3_000 });
      await fullQueue(client, ["poison", "good"]);
      const queue = new Queue<string>(client, "/queue", { maxAttempts: 2 });
      setTimeout(() => void queue.list().then((listed) => (left = listed)), 100_000);
      for await (const item of queue.consume()) {
        seen.push(item.value);
        if (item.value !== "poison") await item.ack();
      }
    });
    await world.run("2m");
    expect(seen).toEqual(["poison", "poison", "good", "delayed"]);
    expect(left).toMatchObject([{ value: "poison", attempts: 2 }]);
  });
});
