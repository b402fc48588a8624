import { describe, expect, test } from "vitest";
import { edited } from "../support/edited.ts";

describe("edit() with the YAML codec", () => {
  const store = (text: string, value: unknown) => edited("yaml", text, () => value);

  test.each([
    ['{"size":8}', '{"size":8,"retries":3}', { size: 8, retries: 3 }],
    ['{"a": 1}', '{"a": 1, "b": "x"}', { a: 1, b: "x" }],
    ['{"a": 1}', '{"a": { "b": [ "x\\ny", null ] }}', { a: { b: ["x\ny", null] } }],
    ["[\n  1,\n  2\n]\n", "[\n  1\n]\n", [1]],
    ['{"color": "#fff"}', "{}", {}],
    ["{}\n", '{ "a": "x" }\n', { a: "x" }],
    ["[]", "[ 7 ]", [7]],
    ["null", '{ "a": 1 }', { a: 1 }],
  ])("changes the JSON document %j to the JSON document %j", async (before, after, value) => {
    expect(await store(before, value)).toBe(after);
  });

  test.each([
    ["# limits\n{}\n", "# limits\na: 1\nb:\n  - x\n", { a: 1, b: ["x"] }],
    ["# ids\r\n[]\r\n", "# ids\r\n- 7\r\n- 8\r\n", [7, 8]],
    ["{} # none\n", "a: 1 # none\n", { a: 1 }],
    ["{}\n  # none\n", 'a: "x\\ny"\n  # none\n', { a: "x\ny" }],
    ["# limits\n{ }\n", "# limits\na: 1\n", { a: 1 }],
    ["# ids\n[\n]\n", "# ids\n- x\n", ["x"]],
    ["~\n", "a: 1\n", { a: 1 }],
  ])("changes the YAML document %j to %j, in block style", async (before, after, value) => {
    expect(await store(before, value)).toBe(after);
  });

  test.each([
    ["--- {}\n", "--- { a: 1 }\n", { a: 1 }],
    ["{ b: 2 }\n", "{ b: 2, a: [ 1 ] }\n", { b: 2, a: [1] }],
    ["'old'\n", "'new'\n", "new"],
  ])("changes the YAML document %j to %j, in its own style", async (before, after, value) => {
    expect(await store(before, value)).toBe(after);
  });
});
