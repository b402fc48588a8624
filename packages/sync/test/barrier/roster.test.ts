import { describe, expect, test } from "vitest";
import {
  decodeEndings,
  decodeRoster,
  encodeEndings,
  encodeRoster,
  type Roster,
} from "../../src/double-barrier/state.ts";

const roster: Roster = { round: "r", size: 2, members: { a: "1@a" }, guests: { b: "b" }, left: ["a"] };
const ending = { round: "r", size: 2, lost: { a: "1@a" }, unknown: {} };

describe("the stored state of a DoubleBarrier", () => {
  test("decodeRoster() reverses encodeRoster()", () => {
    expect(decodeRoster(Buffer.from(encodeRoster(roster)))).toEqual(roster);
  });

  test.each([
    ["missing data", null],
    ["invalid JSON", "{"],
    ["a number", "7"],
    ["null", "null"],
    ["a non-string round", { ...roster, round: 1 }],
    ["a non-numeric size", { ...roster, size: "2" }],
    ["a non-string member id", { ...roster, members: { a: 7 } }],
    ["missing members", { ...roster, members: undefined }],
    ["a non-string guest id", { ...roster, guests: { b: null } }],
    ["a non-array left", { ...roster, left: "a" }],
    ["a number in left", { ...roster, left: ["a", 1] }],
  ])("decodeRoster() returns undefined for %s", (_what, written) => {
    const text = typeof written === "string" ? written : JSON.stringify(written);
    expect(decodeRoster(written === null ? null : Buffer.from(text))).toBeUndefined();
  });

  test("decodeEndings() drops invalid entries, so they are not written back", () => {
    const odd = [
      null,
      7,
      "r",
      {},
      { ...ending, lost: { a: 1 } },
      { ...ending, unknown: null },
      { ...ending, round: 3 },
    ];
    const data = Buffer.from(JSON.stringify({ endings: [...odd, ending, ...odd] }));
    expect(decodeEndings(data)).toEqual([ending]);
    const newest = { ...ending, round: "next" };
    expect(decodeEndings(Buffer.from(encodeEndings(newest, decodeEndings(data))))).toEqual([newest, ending]);
  });

  test("encodeEndings() keeps only the four newest rounds", () => {
    const older = Array.from({ length: 10 }, (_, age) => ({ ...ending, round: `${age}` }));
    const kept = decodeEndings(Buffer.from(encodeEndings({ ...ending, round: "newest" }, older)));
    expect(kept.map(({ round }) => round)).toEqual(["newest", "0", "1", "2"]);
  });

  test.each(["", "[]", '{"endings":7}', '{"endings":{"0":{}}}'])(
    "decodeEndings() returns an empty list for %j",
    (data) => {
      expect(decodeEndings(Buffer.from(data))).toEqual([]);
    },
  );
});
