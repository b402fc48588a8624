import { expect, test } from "vitest";
import { flushMicrotasks } from "../../../../../test/support/fake/turns.ts";
import { InvalidValueError, TypedValue } from "../../../src/recipe/compare-and-set/typed-value.ts";
import { builtInCodecs } from "../../../src/value/codecs.ts";
import { Format } from "../../../src/value/format.ts";
import { clientForEach } from "../../support/client-for-each.ts";

const opened = clientForEach();

class InvalidError extends InvalidValueError {
  readonly code = "SHARED_VALUE_INVALID";
}

test("TypedValue reads its fallback, encodes a value, and builds the recipe's error", async () => {
  const format = new Format(builtInCodecs.json);
  const typed = new TypedValue(undefined as never, "/a", { format, fallback: 5, InvalidError });
  expect(await typed.read(undefined, "get")).toEqual({ kind: "value", value: 5, isStored: false });
  expect(await typed.encode(1, "set")).toMatchObject({ data: Buffer.from("1"), value: 1 });
  const error = typed.invalidError("the value is invalid", { kind: "invalid", reason: "schema", issues: [] }, "set");
  expect(error).toMatchObject({ message: "set /a: the value is invalid", reason: "schema" });
});

test("change() starts after the client's earlier change of the znode, also through another TypedValue", async () => {
  const options = { format: new Format(builtInCodecs.json), InvalidError };
  const steps: string[] = [];
  const change = (name: string): Promise<number> =>
    new TypedValue(opened.client, "/a", options).change("set", {}, async () => {
      steps.push(`${name} starts`);
      await flushMicrotasks();
      return steps.push(`${name} ends`);
    });
  await Promise.all([change("first"), change("second")]);
  expect(steps).toEqual(["first starts", "first ends", "second starts", "second ends"]);
});

test("a promise has as many properties during the changes of 100 znodes as during one", async () => {
  const options = { format: new Format(builtInCodecs.json), InvalidError };
  // Before Node.js 24, each enabled AsyncLocalStorage adds a property to every new promise.
  const countProperties = async (): Promise<number> => {
    await flushMicrotasks();
    return Object.getOwnPropertySymbols(Promise.resolve()).length;
  };
  const change = (index: number): Promise<number> =>
    new TypedValue(opened.client, `/${index}`, options).change("set", {}, countProperties);
  const alone = await change(0);
  expect(Math.max(...(await Promise.all(Array.from({ length: 100 }, (_, index) => change(index)))))).toBe(alone);
});

test("change() does not wait for its own znode's enclosing change, also inside another znode's change", async () => {
  const options = { format: new Format(builtInCodecs.json), InvalidError };
  const change = (path: string, attempt: () => Promise<string>): Promise<string> =>
    new TypedValue(opened.client, path, options).change("set", {}, attempt);
  const steps: string[] = [];
  const step = async (name: string): Promise<string> => String(steps.push(name));
  await Promise.all([
    change("/a", () => change("/b", () => change("/a", () => step("nested")))),
    change("/a", () => step("later")),
  ]);
  expect(steps).toEqual(["nested", "later"]);
});
