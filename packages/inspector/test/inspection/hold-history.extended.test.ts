import type { CacheChange, CachedNode } from "@quorate/core";
import { expect, test } from "vitest";
import { HoldHistory } from "../../src/inspection/hold-history.ts";
import { Items } from "../../src/inspection/items.ts";
import { Sessions } from "../../src/inspection/sessions.ts";
import type { HoldRecord } from "../../src/view.ts";
import { FakeTree } from "./layouts/tree.ts";

/** Feeds successive states of a tree into a `HoldHistory`. */
class Scenario {
  readonly #sessions = new Sessions();
  readonly #history = new HoldHistory();
  #tree = new FakeTree({});
  readonly #items = new Items({ get: (path) => this.#tree.get(path), children: (path) => this.#tree.children(path) });

  /** Sets the tree's state at this time. `znodes` maps the path of each ephemeral znode to its session. */
  at(nowMs: number, znodes: Readonly<Record<string, bigint>>): readonly HoldRecord[] {
    const before = this.#tree;
    const given = Object.entries(znodes).map(([path, session]) => [path, { session }] as const);
    this.#tree = new FakeTree(Object.fromEntries(given));
    const change = (type: "added" | "removed", node: CachedNode): CacheChange => ({ type, path: node.path, node });
    const changes = [
      ...before.all.filter(({ path }) => this.#tree.get(path) === undefined).map((node) => change("removed", node)),
      ...this.#tree.all.filter(({ path }) => before.get(path) === undefined).map((node) => change("added", node)),
    ];
    for (const one of changes) {
      this.#items.onChange(one);
      this.#sessions.onChange(one);
    }
    const changed = this.#history.apply(this.#items.refresh(nowMs), this.#sessions, nowMs);
    this.#sessions.settle();
    return changed;
  }

  lost(id: number): void {
    this.#history.lost(id);
  }

  get all(): readonly HoldRecord[] {
    return [...this.#history];
  }
}

const [one, two, reader] = ["/l/a-lock-0000000001", "/l/b-lock-0000000002", "/r/a-__READ__0000000001"] as const;

test("a waiter's hold starts when its predecessor's hold ends", () => {
  const scenario = new Scenario();
  expect(scenario.at(100, { [one]: 1n, [two]: 2n })).toMatchObject([{ party: { path: one }, fromMs: 5 }]);
  expect(scenario.at(200, { [two]: 2n })).toMatchObject([
    { id: 1, party: { path: one }, fromMs: 5, toMs: 200 },
    { id: 2, party: { path: two }, fromMs: 200 },
  ]);
});

test.each([
  ["a hold ends as deleted if its session still has another znode", { "/group/a": 1n }, "deleted"],
  ["a hold ends as unknown if its session has no znodes left", {}, "unknown"],
])("%s", (_why, left, end) => {
  const scenario = new Scenario();
  scenario.at(100, { [one]: 1n, ...left });
  expect(scenario.at(200, { ...left })).toMatchObject([{ end }]);
});

test("an unknown end changes to deleted when the session reappears", () => {
  const scenario = new Scenario();
  scenario.at(100, { [one]: 2n, [reader]: 2n });
  expect(scenario.at(200, {}).map(({ end }) => end)).toEqual(["unknown", "unknown"]);
  expect(scenario.at(300, { "/other/x-lock-0000000009": 2n })).toMatchObject([
    { end: "deleted", toMs: 200 },
    { end: "deleted", toMs: 200 },
    { fromMs: 5 },
  ]);
});

test("HoldHistory retains the last 5,000 ended holds", () => {
  const scenario = new Scenario();
  for (let round = 0; round <= 5_010; round++) {
    scenario.at(round, { [`/l/a-lock-${String(round).padStart(10, "0")}`]: 1n });
  }
  expect(scenario.all).toHaveLength(5_001);
  expect(scenario.all[0]).toMatchObject({ id: 11 });
});

test("a busy lock displaces neither a leadership nor a lost hold from HoldHistory", () => {
  const scenario = new Scenario();
  const holds = scenario.at(0, { "/e/a-latch-0000000001": 2n, "/lost/a-lock-0000000001": 3n });
  scenario.at(1, {});
  for (const { id, kind } of holds) if (kind === "lock") scenario.lost(id);
  for (let round = 2; round <= 5_010; round++) {
    scenario.at(round, { [`/l/a-lock-${String(round).padStart(10, "0")}`]: 1n });
  }
  expect(scenario.all.filter(({ path }) => path !== "/l")).toMatchObject([
    { kind: "leader", end: "unknown" },
    { kind: "lock", end: "lost" },
  ]);
  expect(scenario.all).toHaveLength(5_003);
});

test("a permit's hold starts after the hold that it replaces, even if a later update brings it", () => {
  const scenario = new Scenario();
  const [a, b, c] = ["/s/leases/a-lease-0000000001", "/s/leases/b-lease-0000000002", "/s/leases/c-lease-0000000003"];
  scenario.at(100, { [a]: 1n, [b]: 2n });
  scenario.at(200, { [b]: 2n });
  expect(scenario.at(300, { [b]: 2n, [c]: 3n })).toMatchObject([{ party: { path: c }, fromMs: 200 }]);
});
