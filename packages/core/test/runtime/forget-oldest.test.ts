import { expect, test } from "vitest";
import { forgetOldest } from "../../src/runtime/forget-oldest.ts";

test.for([
  { maxSize: 4, kept: ["a", "b", "c"] },
  { maxSize: 3, kept: ["a", "b", "c"] },
  { maxSize: 1, kept: ["c"] },
])("forgetOldest() keeps the newest $maxSize entries of a set and of a map", ({ maxSize, kept }) => {
  const set = new Set(["a", "b", "c"]);
  const map = new Map([...set].map((key) => [key, 1]));
  forgetOldest(set, maxSize);
  forgetOldest(map, maxSize);
  expect([[...set], [...map.keys()]]).toEqual([kept, kept]);
});
