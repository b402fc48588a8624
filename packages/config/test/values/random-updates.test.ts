import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { randomUpdate } from "../support/random-updates.ts";
import { edited, updated } from "../support/updated.ts";

/** What `update()` of the release d8ef0633 does for each seed from 1: `=` is right, `x` is wrong, and `!` rejects. */
const released = readFileSync(new URL("../../../../test/released/data/update-outcomes.txt", import.meta.url), "utf8");
const outcomes = released.replaceAll(/\s/g, "");
const seeds = Array.from(outcomes, (_, index) => index + 1);

test("edit() stores the result of the same change on the stored value", async () => {
  for (const seed of seeds) {
    const { schema, stored, change } = randomUpdate(seed);
    const text = JSON.stringify(stored);
    const written: unknown = JSON.parse((await edited("json", text, change, schema)) ?? text);
    change(stored);
    expect(written, `seed ${seed}`).toEqual(stored);
  }
});

test("update() stores that result, or rejects for a renamed copy or where the last release failed", async () => {
  let rejected = 0;
  for (const seed of seeds) {
    const { schema, stored, change, isRight, renamesCopy, replacesItem } = randomUpdate(seed);
    const text = JSON.stringify(stored);
    const [result] = await Promise.allSettled([updated("json", text, change, schema)]);
    const mayReject = renamesCopy || (replacesItem && outcomes[seed - 1] !== "=");
    if (result.status === "rejected") rejected++;
    const isAllowed = result.status === "fulfilled" ? isRight(JSON.parse(result.value ?? text)) : mayReject;
    expect(isAllowed, `seed ${seed}: ${result.status}`).toBe(true);
  }
  expect(rejected).toBeLessThan(seeds.length / 4);
});
