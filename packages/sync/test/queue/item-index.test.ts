import { expect, test, vi } from "vitest";
import { ItemIndex } from "../../src/queue/item-index.ts";

const firstOf = (index: ItemIndex): string | undefined => index.first(1)[0]?.name;

/** Removes the available items, and returns their names in delivery order. */
function drain(index: ItemIndex): string[] {
  const names: string[] = [];
  for (let name = firstOf(index); name !== undefined; name = firstOf(index)) {
    names.push(name);
    index.remove(name);
  }
  return names;
}

const nameOf = (sequence: number): string => `q0-${String(sequence).padStart(10, "0")}`;

test("advanceTo() makes due items available in queue order, without those that were removed", () => {
  const index = new ItemIndex();
  const [late, early, gone, urgent] = ["q0-t9-0000000001", "q0-t7-0000000003", "q0-t6-0000000004", "q5-t8-0000000005"];
  const names = [late, "q0-0000000002", early, gone, urgent, "q0-t11-0000000000"] as string[];
  index.reset(names, []);
  index.remove(gone as string);
  index.advanceTo(5);
  expect([firstOf(index), index.nextDueMs]).toEqual(["q0-0000000002", 7]);
  index.advanceTo(10);
  expect(index.nextDueMs).toBe(11);
  expect(drain(index)).toEqual([urgent, late, "q0-0000000002", early]);
  index.advanceTo(11);
  expect([index.nextDueMs, drain(index)]).toEqual([undefined, ["q0-t11-0000000000"]]);
});

test("an item returns to its position only when it is neither claimed nor reserved", () => {
  const index = new ItemIndex();
  index.reset([2, 0, 1].map(nameOf), [nameOf(0)]);
  index.reserve(nameOf(0));
  expect(firstOf(index)).toBe(nameOf(1));
  index.unclaim(nameOf(0));
  expect(firstOf(index)).toBe(nameOf(1));
  index.unreserve(nameOf(0));
  expect(drain(index)).toEqual([0, 1, 2].map(nameOf));
});

test("first() needs a constant number of lookups for each item while the oldest item stays claimed", () => {
  const count = 2_000;
  const index = new ItemIndex();
  index.reset(
    Array.from({ length: count }, (_, at) => nameOf((at * 7) % count)),
    [nameOf(0)],
  );
  const lookups = vi.spyOn(Map.prototype, "get");
  const names = drain(index);
  const { length } = lookups.mock.calls;
  lookups.mockRestore();
  expect(names).toEqual(Array.from({ length: count - 1 }, (_, at) => nameOf(at + 1)));
  expect(length).toBeLessThan(10 * count);
});
