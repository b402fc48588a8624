import { expect, test } from "vitest";
import { minify, prettyPrint } from "../../src/page/json-text.ts";

test("prettyPrint() puts each JSON value on its own line and copies numbers and strings verbatim", () => {
  const text = String.raw`{"id":12345678901234567890,"rate":1.0,"list":[1, {"a":"x, \"y\": {"}],"none":{},"empty":[ ]}`;
  expect(prettyPrint(text)).toBe(
    String.raw`{
  "id": 12345678901234567890,
  "rate": 1.0,
  "list": [
    1,
    {
      "a": "x, \"y\": {"
    }
  ],
  "none": {},
  "empty": []
}`,
  );
  expect(minify(prettyPrint(text))).toBe(text.replace(/(?<=1,|\[) /g, ""));
});

test.each(["", "limit = 10, 20", '{\n"a":1}', "{broken"])(
  "prettyPrint() leaves anything but single-line JSON unchanged: %j",
  (text) => {
    expect(prettyPrint(text)).toBe(text);
  },
);
