import { ConfigTree } from "@quorate/config";
import { connect } from "@quorate/core";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, it } from "vitest";
import type { SimulatedWorld } from "../../packages/testing/src/simulation/world.ts";

describe.each(["overwritten", "created and deleted"])("ConfigTree with a znode that is constantly %s", (load) => {
  async function setUp(world: World) {
    const ensemble = world.ensemble({ members: 1 });
    const { network, current } = world as SimulatedWorld;
    network.link(current, ensemble.member(1).host).delayMs = 40;
    const warnings: string[] = [];
    const logger = { debug() {}, info() {}, error() {}, warn: (message: string) => void warnings.push(message) };
    const writer = await connect(ensemble.connectString);
    const client = await connect(ensemble.connectString, { logger });
    await writer.create("/c/enabled", "true", { parents: true });
    if (load === "overwritten") await writer.create("/c/busy", "0");
    const write = (): Promise<unknown> =>
      load === "overwritten"
        ? writer.set("/c/busy", "0")
        : writer.transaction().create("/c/busy").delete("/c/busy").commit();
    const keepBusy = async (durationMs: number): Promise<void> => {
      for (const end = world.now + durationMs; world.now < end; await world.run(5)) void write().catch(() => {});
    };
    return { ensemble, client, writer, warnings, keepBusy };
  }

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
      const timeout = { reason: { code: "TIMEOUT", message: expect.stringContaining("/c/busy") } };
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
