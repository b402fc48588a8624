import { expect, test } from "vitest";
import { edited } from "../support/edited.ts";
import { randomEdit } from "../support/random-edits.ts";

const seeds = Array.from({ length: 1_000 }, (_, index) => index + 1);

test("edit() stores the result of the same change on the stored value", async () => {
  for (const seed of seeds) {
    const { schema, stored, change } = randomEdit(seed);
    const text = JSON.stringify(stored);
    const written: unknown = JSON.parse((await edited("json", text, change, schema)) ?? text);
    change(stored);
    expect(written, `seed ${seed}`).toEqual(stored);
  }
});
