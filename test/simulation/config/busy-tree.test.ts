import { ConfigTree } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, it } from "vitest";
import type { SimulatedWorld } from "../../../packages/testing/src/simulation/world.ts";
import { testLogger } from "../../support/logger.ts";
import { sleep } from "../../support/sleep.ts";

/** A tree at `/c`, 80 ms away. `write` gets the number of earlier writes. */
async function setUpTree(world: World, write: (writer: Client, index: number) => Promise<unknown>) {
  const ensemble = world.ensemble({ members: 1 });
  const { network, current } = world as SimulatedWorld;
  network.link(current, ensemble.member(1).host).delayMs = 40;
  const warnings: string[] = [];
  const logger = testLogger({ warn: (message: string) => void warnings.push(message) });
  const writer = await connect(ensemble.connectString);
  const client = await connect(ensemble.connectString, { logger });
  await writer.create("/c/enabled", "true", { parents: true });
  await writer.create("/c/busy", "0");
  let writes = 0;
  const keepBusy = async (durationMs: number, intervalMs = 5): Promise<void> => {
    for (const end = world.now + durationMs; world.now < end; await sleep(intervalMs)) {
      void write(writer, writes++).catch(() => {});
    }
  };
  return { ensemble, client, writer, warnings, keepBusy };
}

const loads: Readonly<Record<string, (writer: Client, index: number) => Promise<unknown>>> = {
  overwritten: (writer) => writer.set("/c/busy", "0"),
  "created and deleted": (writer) => writer.transaction().create("/c/busy/flag").delete("/c/busy/flag").commit(),
  "locked and released": (writer, index) => {
    const contender = `/c/busy/_c_${"0".repeat(32)}-lock-${index}`;
    return writer.transaction().create(contender).delete(contender).commit();
  },
};

describe.each(Object.entries(loads))("ConfigTree with a znode that is constantly %s", (_, write) => {
  const setUp = (world: World) => setUpTree(world, write);

  it("is stale and warns once, until the changes pause", () =>
    simulate({ seed: 1 }, async (world) => {
      const { client, writer, warnings, keepBusy } = await setUp(world);
      await using tree = await ConfigTree.open(client, "/c");
      void keepBusy(3_000);
      await world.run(200);
      await writer.set("/c/enabled", "false");
      await world.run(300);
      expect([tree.stale, warnings]).toEqual([false, []]);
      await world.run(2_200);
      expect([tree.value["enabled"], tree.stale]).toEqual([true, true]);
      expect(tree.ageMs).toBeGreaterThan(2_200);
      await world.run(1_000);
      expect([tree.value["enabled"], tree.stale, tree.ageMs]).toEqual([false, false, 0]);
      await keepBusy(1_500);
      expect(warnings).toEqual([expect.stringContaining("/c/busy")]);
    }));

  it("open() rejects with the znode's path, unless its timeoutMs or signal outlasts the changes", () =>
    simulate({ seed: 1 }, async (world) => {
      const { client, keepBusy } = await setUp(world);
      void keepBusy(6_500);
      await world.run(200);
      const results = await Promise.allSettled(
        [{}, { timeoutMs: 2_000 }, { timeoutMs: 60_000 }, { signal: new AbortController().signal }].map(
          async (options) => (await ConfigTree.open(client, "/c", options)).value,
        ),
      );
      const timeout = {
        reason: { code: "TIMEOUT", op: "open", path: "/c", message: expect.stringContaining("/c/busy") },
      };
      expect(results).toMatchObject([timeout, timeout, { value: { enabled: true } }, { value: { enabled: true } }]);
    }));

  it("open() waits through an outage that follows a short burst", () =>
    simulate({ seed: 1 }, async (world) => {
      const { ensemble, client, keepBusy } = await setUp(world);
      void keepBusy(900);
      world.at(world.now + 800, () => ensemble.stop(1));
      world.at(world.now + 20_000, () => ensemble.start(1));
      await world.run(200);
      await using tree = await ConfigTree.open(client, "/c");
      expect([world.now > 20_000, tree.stale]).toEqual([true, false]);
    }));
});

it("ConfigTree logs no warning for changes that are seconds apart", () =>
  simulate({ seed: 1 }, async (world) => {
    const { client, warnings, keepBusy } = await setUpTree(world, (one, index) => one.set("/c/busy", `${index}`));
    await using tree = await ConfigTree.open(client, "/c");
    await keepBusy(5_000, 3_000);
    expect([tree.value["busy"], tree.stale, warnings]).toEqual([1, false, []]);
  }));

describe("ConfigTree during a rollout of 400 keys", () => {
  const keys = Array.from({ length: 400 }, (_, index) => `key${index}`);
  const reason = "the tree changes too often for a consistent read";

  it.each(["set", "create"] as const)("open() waits and names no znode if the rollout calls %s() once for each", (op) =>
    simulate({ seed: 1 }, async (world) => {
      const { client, writer, warnings, keepBusy } = await setUpTree(world, (one, index) =>
        one[op](`/c/key${index}`, "2"),
      );
      if (op === "set") await Promise.all(keys.map((key) => writer.create(`/c/${key}`, "1")));
      void keepBusy(8_000, 20);
      const results = await Promise.allSettled(
        [{}, { timeoutMs: 3_000 }].map(async (options) => (await ConfigTree.open(client, "/c", options)).value),
      );
      expect(results).toMatchObject([
        { value: Object.fromEntries(keys.map((key) => [key, 2])) },
        { reason: { code: "TIMEOUT", message: expect.stringMatching(`${reason}$`) } },
      ]);
      expect(new Set(warnings)).toEqual(new Set([`config /c is stale: ${reason}`]));
    }),
  );

  it("open() rejects with the path of a znode that keeps changing meanwhile", () =>
    simulate({ seed: 1 }, async (world) => {
      const { client, keepBusy } = await setUpTree(world, (one, index) =>
        Promise.all([one.set("/c/busy", "0"), one.create(`/c/key${index}`, "2")]),
      );
      void keepBusy(8_000, 20);
      const results = await Promise.allSettled(
        [{}, { timeoutMs: 3_000 }].map((options) => ConfigTree.open(client, "/c", options)),
      );
      const timeout = { reason: { code: "TIMEOUT", message: expect.stringContaining("/c/busy") } };
      expect(results).toMatchObject([timeout, timeout]);
    }));

  it("open() does not name a znode that has stopped changing", () =>
    simulate({ seed: 1 }, async (world) => {
      const { client, keepBusy } = await setUpTree(world, (one, index) =>
        index < 150 ? one.set("/c/busy", "0") : one.create(`/c/key${index}`, "2"),
      );
      void keepBusy(11_000, 20);
      await expect(ConfigTree.open(client, "/c", { timeoutMs: 7_000 })).rejects.toThrow(new RegExp(`${reason}$`));
    }));
});
