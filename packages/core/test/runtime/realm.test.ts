import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { isError, isPlainObject, messageOf } from "../../src/runtime/realm.ts";

test("isError() and messageOf() recognise errors of any realm", () => {
  const errors: unknown[] = [new Error("a"), runInNewContext("new TypeError('a')"), new DOMException("a")];
  expect(errors.map(isError)).toEqual([true, true, true]);
  expect(errors.map(messageOf)).toEqual(["a", "a", "a"]);
  expect([{ message: "a" }, "a", null].some(isError)).toBe(false);
});

test("isPlainObject() accepts object literals of any realm, and no instances", () => {
  const plain = [{}, Object.create(null), runInNewContext("({})")] as object[];
  const others = [[], new Map(), runInNewContext("new (class {})()"), Object.create(Object.create(null))] as object[];
  expect(plain.every(isPlainObject)).toBe(true);
  expect(others.some(isPlainObject)).toBe(false);
});
