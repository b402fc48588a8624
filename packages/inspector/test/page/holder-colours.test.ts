import { expect, test } from "vitest";
import { HolderColours } from "../../src/page/holder-colours.ts";
import type { HoldRecord } from "../../src/view.ts";

const history: readonly HoldRecord[] = Array.from({ length: 21 }, (_, id) => ({
  id,
  kind: "lock",
  path: "/a",
  party: { id: `pod-${id * 7}`, path: `/a/${id}`, session: "0x1", sinceMs: 1_000 + id },
  fromMs: 1_000 + id,
  toMs: 1_001 + id,
}));

function classesAfter(colours: HolderColours, holds: readonly HoldRecord[]): readonly string[] {
  colours.update(holds, 2_000);
  return holds.map(({ party }) => colours.classOf(party.id));
}

test("twenty holders get different colours, and the next one shares that of the oldest", () => {
  const classes = classesAfter(new HolderColours(), history);
  expect(new Set(classes.slice(0, 20)).size).toBe(20);
  expect(classes.slice(0, 10).join()).not.toContain("striped");
  expect(classes[20]).toBe(classes[0]);
});

test("a holder keeps its colour when other holders enter and leave the history", () => {
  const colours = new HolderColours();
  const before = classesAfter(colours, history.slice(0, 12));
  expect(classesAfter(colours, history.slice(6)).slice(0, 6)).toEqual(before.slice(6));
});

test("both default ids of a process get the same colour", () => {
  const ids = ["7@web-1", "web-1:7", "web-1:8", "7@web-2"];
  const holds = history.slice(0, 4).map((hold) => ({ ...hold, party: { ...hold.party, id: ids[hold.id] ?? "" } }));
  const classes = classesAfter(new HolderColours(), holds);
  expect(classes.map((name) => classes.indexOf(name))).toEqual([0, 0, 2, 3]);
});
