import type { CacheChange, CachedNode } from "@quorate/core";
import { expect, test } from "vitest";
import { Items } from "../../src/inspection/items.ts";
import { Sessions } from "../../src/inspection/sessions.ts";
import { Tenures } from "../../src/inspection/tenures.ts";
import type { Tenure } from "../../src/view.ts";
import { GivenTree } from "./layouts/tree.ts";

/** Feeds successive states of a tree into a `HoldHistory`. */
class Course {
  readonly #sessions = new Sessions();
  readonly #tenures = new Tenures();
  #tree = new GivenTree({});
  readonly #items = new Items({ get: (path) => this.#tree.get(path), children: (path) => this.#tree.children(path) });

  /** Sets the tree's state at this time. `znodes` maps the path of each ephemeral znode to its session. */
  at(nowMs: number, znodes: Readonly<Record<string, bigint>>): readonly Tenure[] {
    const before = this.#tree;
    const given = Object.entries(znodes).map(([path, session]) => [path, { session }] as const);
    this.#tree = new GivenTree(Object.fromEntries(given));
    const change = (type: "added" | "removed", node: CachedNode): CacheChange => ({ type, path: node.path, node });
    const changes = [
      ...before.all.filter(({ path }) => this.#tree.get(path) === undefined).map((node) => change("removed", node)),
      ...this.#tree.all.filter(({ path }) => before.get(path) === undefined).map((node) => change("added", node)),
    ];
    for (const one of changes) {
      this.#items.changed(one);
      this.#sessions.changed(one);
    }
    const changed = this.#tenures.follow(this.#items.refresh(nowMs), this.#sessions, nowMs);
    this.#sessions.settle();
    return changed;
  }

  get all(): readonly Tenure[] {
    return [...this.#tenures];
  }
}

const [one, two, reader] = ["/l/a-lock-0000000001", "/l/b-lock-0000000002", "/r/a-__READ__0000000001"] as const;

test("a waiter's hold starts when its predecessor's hold ends", () => {
  const course = new Course();
  expect(course.at(100, { [one]: 1n, [two]: 2n })).toMatchObject([{ party: { path: one }, fromMs: 5 }]);
  expect(course.at(200, { [two]: 2n })).toMatchObject([
    { id: 1, party: { path: one }, fromMs: 5, toMs: 200 },
    { id: 2, party: { path: two }, fromMs: 200 },
  ]);
});

test.each([
  ["a hold ends as released if its session still has another znode", { "/group/a": 1n }, "released"],
  ["a hold ends as unknown if its session has no znodes left", {}, "unknown"],
])("%s", (_why, left, end) => {
  const course = new Course();
  course.at(100, { [one]: 1n, ...left });
  expect(course.at(200, { ...left })).toMatchObject([{ end }]);
});

test("an unknown end changes to released when the session reappears", () => {
  const course = new Course();
  course.at(100, { [one]: 2n, [reader]: 2n });
  expect(course.at(200, {}).map(({ end }) => end)).toEqual(["unknown", "unknown"]);
  expect(course.at(300, { "/other/x-lock-0000000009": 2n })).toMatchObject([
    { end: "released", toMs: 200 },
    { end: "released", toMs: 200 },
    { fromMs: 5 },
  ]);
});

test("HoldHistory retains the last 5,000 ended holds", () => {
  const course = new Course();
  for (let round = 0; round <= 5_010; round++) {
    course.at(round, { [`/l/a-lock-${String(round).padStart(10, "0")}`]: 1n });
  }
  expect(course.all).toHaveLength(5_001);
  expect(course.all[0]).toMatchObject({ id: 11 });
});
