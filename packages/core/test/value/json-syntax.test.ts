import { expect, test } from "vitest";
import { describeJsonError } from "../../src/value/json-syntax.ts";

test("describeJsonError() finds a position exactly if JSON.parse() fails, for every one-character edit", () => {
  const valid = '{"a": [1.5e3, -0, true, null, {}, []],\n "b\\n\\u00e9": {"c": ""}}';
  for (let at = 0; at < valid.length; at++) {
    for (const character of ["", ...'{}[],:"\\0-e \n'.split("")]) {
      const text = valid.slice(0, at) + character + valid.slice(at + 1);
      const isValid = describeJsonError(text) === "syntax error";
      if (isValid) expect(() => JSON.parse(text), text).not.toThrow();
      else expect(() => JSON.parse(text), text).toThrow(SyntaxError);
    }
  }
});
