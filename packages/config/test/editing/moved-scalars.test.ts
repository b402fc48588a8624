import { expect, test } from "vitest";
import { type Change, edited } from "../support/edited.ts";

const id = "1234567890123456789";

const rename: Change = (draft) => {
  draft.to = draft.from;
  delete draft.from;
};

/** The cases of the table in the configuration reference. */
test.each<[string, "yaml" | "toml", string, Change, string]>([
  ["keeps the text of a renamed scalar", "yaml", "from: 0600\n", rename, "to: 0600\n"],
  ["writes a renamed whole number as an integer", "toml", "from = 1.0\n", rename, "to = 1\n"],
  ["writes a scalar that replaces another as a new one", "yaml", "to: 0644\nfrom: 0600\n", rename, "to: 600\n"],
  ["keeps the text in a renamed map", "toml", "from = { a = 1.0 }\n", rename, "to = { a = 1.0 }\n"],
  [
    "keeps the text of a scalar that moves to the same key",
    "yaml",
    "a:\n  x: 1\n  f: 1.0\nb:\n  x: 1\n",
    (draft) => {
      draft.b.f = draft.a.f;
      delete draft.a.f;
    },
    "a:\n  x: 1\nb:\n  x: 1\n  f: 1.0\n",
  ],
  ["keeps the digits of a new key", "yaml", "k: 1\n", (draft) => void (draft[id] = 2), `k: 1\n"${id}": 2\n`],
])("edit() %s", async (_, codec, text, change, expected) => {
  expect(await edited(codec, text, change)).toBe(expected);
});
