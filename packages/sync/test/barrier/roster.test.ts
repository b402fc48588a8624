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

describe("what someone else has written", () => {
  test("a roster is read as it was written", () => {
    expect(decodeRoster(Buffer.from(encodeRoster(roster)))).toEqual(roster);
  });

  test.each([
    ["nothing", null],
    ["no JSON", "{"],
    ["no object", "7"],
    ["null", "null"],
    ["no round", { ...roster, round: 1 }],
    ["no size", { ...roster, size: "2" }],
    ["members that are no names", { ...roster, members: { a: 7 } }],
    ["no members", { ...roster, members: undefined }],
    ["guests that are no names", { ...roster, guests: { b: null } }],
    ["left that is no list", { ...roster, left: "a" }],
    ["left with a number", { ...roster, left: ["a", 1] }],
  ])("a roster with %s is none", (_what, written) => {
    const text = typeof written === "string" ? written : JSON.stringify(written);
    expect(decodeRoster(written === null ? null : Buffer.from(text))).toBeUndefined();
  });

  test("endings that are none are left out, also of what is written next", () => {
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

  test("only the newest endings are kept", () => {
    const older = Array.from({ length: 10 }, (_, age) => ({ ...ending, round: `${age}` }));
    const kept = decodeEndings(Buffer.from(encodeEndings({ ...ending, round: "newest" }, older)));
    expect(kept.map(({ round }) => round)).toEqual(["newest", "0", "1", "2"]);
  });

  test.each(["", "[]", '{"endings":7}', '{"endings":{"0":{}}}'])("%j has no endings", (data) => {
    expect(decodeEndings(Buffer.from(data))).toEqual([]);
  });
});
