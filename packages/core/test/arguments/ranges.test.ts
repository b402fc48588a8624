import { describe, expect, test } from "vitest";
import { checkInteger, checkNumber, invalidArgument, type Range } from "../../src/arguments/ranges.ts";

describe("checkInteger()", () => {
  test.for([1, 5, 10])("returns %i, which is within the inclusive range", (value) => {
    expect(checkInteger("limit", value, { min: 1, max: 10 })).toBe(value);
  });

  test.for<[value: unknown, range: Range, message: string]>([
    [0, { min: 1, max: 10 }, "limit must be an integer from 1 to 10, got 0"],
    [11, { min: 1, max: 10 }, "limit must be an integer from 1 to 10, got 11"],
    [1.5, { min: 1 }, "limit must be an integer >= 1, got 1.5"],
    ["5", { min: 1 }, 'limit must be an integer >= 1, got "5"'],
    [0, { above: 0 }, "limit must be an integer > 0, got 0"],
    [2 ** 53, { min: 0, max: Number.MAX_SAFE_INTEGER }, "limit must be an integer >= 0, got 9007199254740992"],
  ])("rejects %j for the range %j", ([value, range, message]) => {
    expect(() => checkInteger("limit", value, range)).toThrow(
      expect.objectContaining({ code: "INVALID_ARGUMENT", message }),
    );
  });
});

describe("checkNumber()", () => {
  test("returns a fraction within the range", () => {
    expect(checkNumber("ratio", 0.5, { above: 0, max: 1 })).toBe(0.5);
  });

  test("accepts Infinity if that is the range's max", () => {
    expect(checkNumber("delayMs", Number.POSITIVE_INFINITY, { min: 0, max: Number.POSITIVE_INFINITY })).toBe(
      Number.POSITIVE_INFINITY,
    );
  });

  test.for<[value: unknown, range: Range, message: string]>([
    [Number.POSITIVE_INFINITY, { min: 0 }, "delayMs must be a finite number >= 0, got Infinity"],
    [Number.NaN, { min: 0, max: Number.POSITIVE_INFINITY }, "delayMs must be a number >= 0, got NaN"],
    [0, { above: 0, max: 1 }, "delayMs must be a number > 0 and <= 1, got 0"],
    [null, { min: 0 }, "delayMs must be a finite number >= 0, got null"],
  ])("rejects %s for the range %j", ([value, range, message]) => {
    expect(() => checkNumber("delayMs", value, range)).toThrow(
      expect.objectContaining({ code: "INVALID_ARGUMENT", message }),
    );
  });
});

test("invalidArgument() sets op and path, and does not show an object's contents", () => {
  expect(invalidArgument("id", "a string", { password: "hunter2" }, { op: "join", path: "/a" })).toMatchObject({
    message: "id must be a string, got an object",
    op: "join",
    path: "/a",
  });
});
