import assert from "node:assert/strict";
import { ConfigTree, ConfigWatcher } from "@quorate/config";
import type { Client } from "@quorate/core";
import { AtomicCounter, SharedValue } from "@quorate/sync";
import { textOf } from "../support/data-losses.ts";
import { type Deployment, destructive, operationsScenario } from "../support/deployment.ts";
import { unlessUnknown } from "../support/outcomes.ts";
import { pause } from "../support/pause.ts";
import { calmMs, eventually } from "../support/storm.ts";

const names = ["a", "b", "c"];
const path = "/values/total";

/** Adapts a recipe to a number that is stored in one znode as decimal digits. */
interface Total {
  /** @param change adds `delta`, for recipes that take a callback */
  add(delta: number, change: (total: unknown) => Promise<number> | number): Promise<unknown>;
  /** The latest number that the process has seen. */
  read(): Promise<number> | number;
}

const recipes: Readonly<Record<string, (client: Client) => Promise<Total> | Total>> = {
  AtomicCounter(client) {
    const counter = new AtomicCounter(client, path, { layout: "text" });
    return { add: (delta) => counter.add(delta), read: async () => Number(await counter.get()) };
  },
  SharedValue(client) {
    const shared = new SharedValue<number>(client, path, { initial: 0 });
    let watched = Number.NaN;
    const watch = async (): Promise<void> => {
      for await (const state of shared.watch()) watched = state.kind === "value" ? state.value : 0;
    };
    void watch();
    return { add: (_, change) => shared.edit(change), read: () => watched };
  },
  async ConfigWatcher(client) {
    const history = Math.random() < 0.5 ? { history: 3 } : {};
    const config = await ConfigWatcher.open(client, path, { default: 0, ...history });
    return { add: (_, change) => config.edit(change), read: () => Number(config.value) };
  },
};

interface Addition {
  /** When the call began, or its slow callback last returned. */
  calledAt: number;
  /** When the servers last applied it. */
  appliedAt?: number;
  /** That write created the znode. */
  hasCreated?: boolean;
  /** It was computed from a znode that had been replaced. */
  hasOverwritten?: boolean;
}

/** Checks each write of the total against the calls. Their deltas are random, so a difference identifies its call. */
class Additions {
  stored = 0;
  readonly #deployment: Deployment;
  readonly #byDelta = new Map<number, Addition>();
  readonly #earlierTotals = new Set([0]);

  constructor(deployment: Deployment) {
    this.#deployment = deployment;
    deployment.zookeeper.onCommit(({ kind, znodes }) => {
      const total = Number(textOf(znodes.get(path)));
      if (kind === "transaction" && total !== this.stored) this.#check(total);
      this.stored = total;
      this.#earlierTotals.add(total);
    });
  }

  make(total: Total): Promise<void> {
    const delta = 1 + Math.floor(2 ** 32 * Math.random()) * 1024 + this.#byDelta.size;
    const addition: Addition = { calledAt: this.#deployment.world.now };
    this.#byDelta.set(delta, addition);
    const change = (stored: unknown): number => Number(stored) + delta;
    const slowChange = async (stored: unknown): Promise<number> => {
      await pause(600);
      addition.calledAt = this.#deployment.world.now;
      return change(stored);
    };
    return unlessUnknown(async () => {
      await total.add(delta, Math.random() < 0.4 ? slowChange : change);
      assert.ok(addition.hasOverwritten !== true, "a call that overwrote a recreated znode resolved");
      assert.notEqual(addition.appliedAt, undefined, "a call resolved although the servers never applied it");
    });
  }

  #check(total: number): void {
    const { world, losses } = this.#deployment;
    const addition = this.#byDelta.get(total - this.stored);
    if (addition !== undefined) {
      const { appliedAt } = addition;
      const wasUndone = losses.restores.some(
        ({ at, restoredTo = 0 }) => restoredTo < (appliedAt ?? 0) && at >= (appliedAt ?? 0),
      );
      // After a lost response, a znode that was created and deleted looks like one that never existed
      // (docs/recipes/counters-and-values.md).
      const wasErased = addition.hasCreated === true && this.stored === 0;
      assert.ok(appliedAt === undefined || wasUndone || wasErased, "one call was applied twice");
      addition.appliedAt = world.now;
      addition.hasCreated = this.stored === 0;
      return;
    }
    // The servers compare only versions, so no client can protect a znode that is recreated while its write is in
    // flight.
    const stale = [...this.#byDelta].findLast(([delta]) => this.#earlierTotals.has(total - delta))?.[1];
    assert.ok(stale !== undefined, `no call explains the change from ${this.stored} to ${total}`);
    assert.ok(
      losses.all.some(({ at }) => at >= stale.calledAt),
      "a call overwrote a znode that was recreated before its write began",
    );
    stale.hasOverwritten = true;
  }
}

for (const [recipe, open] of Object.entries(recipes)) {
  for (const [faults, kinds] of destructive) {
    operationsScenario(
      `${recipe} overwrites no recreated znode and ends with the stored value, under ${faults}`,
      async (deployment) => {
        const { world } = deployment;
        const additions = new Additions(deployment);
        const views = new Map<string, number>();
        for (const name of names) {
          deployment.process(name, async (client) => {
            const total = await open(client);
            for (; world.now < calmMs; await pause(1_200)) await additions.make(total);
            // A write would hide a watcher that has missed a restore.
            if (deployment.losses.restores.length === 0) await additions.make(total);
            for (; ; await pause(1_000)) views.set(name, await total.read());
          });
        }
        await deployment.storm(kinds, kinds.includes("deletes") ? { count: 20, paths: ["/values"] } : {});
        await eventually(world, () => {
          assert.equal(views.size, names.length, "a writer is stuck");
          // A configuration keeps its last value while its znode is missing.
          if (additions.stored === 0 && recipe === "ConfigWatcher") return;
          assert.deepEqual([...new Set(views.values())], [additions.stored]);
        });
      },
    );
  }
}

operationsScenario("ConfigTree ends with the stored values, under deletes and restores", async (deployment) => {
  const { world, zookeeper } = deployment;
  const keys = ["x", "y", "z"];
  const views = new Map<string, unknown>();
  let stored: Readonly<Record<string, number>> = {};
  zookeeper.onCommit(({ znodes }) => {
    const present = keys.filter((key) => znodes.has(`/tree/${key}`));
    stored = Object.fromEntries(present.map((key) => [key, Number(textOf(znodes.get(`/tree/${key}`)))]));
  });
  for (const name of names) {
    deployment.process(name, async (client) => {
      await using config = await ConfigTree.open(client, ["/tree"], { default: {} });
      for await (const { value } of config.watch()) views.set(name, value);
    });
  }
  let writes = 0;
  let isDone = false;
  deployment.process("writer", async (client) => {
    const write = (key: string | undefined): Promise<void> =>
      unlessUnknown(async () => void (await new SharedValue<number>(client, `/tree/${key}`).set(++writes)));
    for (; world.now < calmMs; await pause(800)) await write(keys[writes % keys.length]);
    while (!("x" in stored)) await write("x");
    isDone = true;
  });
  await deployment.storm(["deletes", "deletes", "restores"], { count: 5 });
  await eventually(world, () => {
    assert.ok(isDone, "the writer is stuck");
    for (const name of names) assert.deepEqual({ ...(views.get(name) as object) }, stored);
  });
});
