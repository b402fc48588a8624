import { expect, test } from "vitest";
import { ConfigInvalidError } from "../../src/errors.ts";
import { randomUpdate } from "../support/random-updates.ts";
import { edited, planned } from "../support/updated.ts";

const seeds = Array.from({ length: 1_000 }, (_, index) => index + 1);

test("edit() stores the result of the same change on the stored value", async () => {
  for (const seed of seeds) {
    const { schema, stored, change } = randomUpdate(seed);
    const text = JSON.stringify(stored);
    const written: unknown = JSON.parse((await edited("json", text, change, schema)) ?? text);
    change(stored);
    expect(written, `seed ${seed}`).toEqual(stored);
  }
});

test("update() stores that result, or rejects", async () => {
  let rejected = 0;
  for (const seed of seeds) {
    const { schema, stored, change, isRight, isAmbiguous } = randomUpdate(seed);
    const outcome = await planned("json", JSON.stringify(stored), change, schema).then(
      (plan) => {
        if (plan.kind === "keep") return isRight(stored) ? "right" : "wrong";
        return isRight(JSON.parse(Buffer.from(plan.written.data).toString())) ? "right" : "wrong";
      },
      (error: unknown) => (error instanceof ConfigInvalidError ? "rejects" : String(error)),
    );
    if (outcome === "rejects") rejected++;
    const allowed = ["right", ...(isAmbiguous ? ["rejects"] : [])];
    expect(allowed, `seed ${seed}`).toContain(outcome);
  }
  expect(rejected).toBeLessThan(seeds.length / 2);
});
