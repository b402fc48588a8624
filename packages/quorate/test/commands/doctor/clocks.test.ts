import { describe, expect, test } from "vitest";
import { clockFindings, establishedAt, minOffsetMs } from "../../../src/commands/doctor/check-clocks.ts";

describe("clockFindings()", () => {
  const clock = (server: string, ms: number): { server: string; aheadMs: number; by: string } => ({
    server,
    aheadMs: ms,
    by: "cons",
  });

  test("reports ok if all clocks agree", () => {
    expect(clockFindings([clock("a", -1000), clock("b", 0)])).toEqual([
      { check: "clocks", verdict: "ok", found: "2 of the servers and the local clock agree within 1000 ms (by cons)" },
    ]);
  });

  test("lists each offset if the servers disagree, even if each is close to the local clock", () => {
    expect(clockFindings([clock("a", -700), clock("b", 700), clock("c", 0)])).toMatchObject([
      {
        verdict: "warning",
        found: "the servers differ by 1.4 s; relative to the local clock: a -700 ms, b +700 ms, c +0 ms",
      },
    ]);
  });

  test("blames the local clock if the servers agree with each other", () => {
    expect(clockFindings([clock("a", 5000), clock("b", 5200)])).toMatchObject([
      { verdict: "warning", found: "the local clock is 5.2 s behind the servers, which agree" },
    ]);
    expect(clockFindings([clock("a", -5000)])).toMatchObject([{ found: expect.stringContaining("ahead of") }]);
  });

  test("reports an unmeasured clock as a note", () => {
    expect(clockFindings([{ server: "a", reason: "no answer" }])).toEqual([
      { check: "clocks", verdict: "note", found: "not measured at a: no answer" },
    ]);
    expect(clockFindings([clock("a", 0), { server: "b", reason: "no answer" }])).toHaveLength(2);
  });
});

test("minOffsetMs() returns the smallest offset that both intervals allow", () => {
  const ours = { from: 1000, to: 1010 };
  expect(minOffsetMs({ from: 1005, to: 1005 }, ours)).toBe(0);
  expect(minOffsetMs({ from: 500, to: 1499 }, ours)).toBe(0);
  expect(minOffsetMs({ from: 3000, to: 3999 }, ours)).toBe(1990);
  expect(minOffsetMs({ from: 0, to: 999 }, ours)).toBe(-1);
});

test("establishedAt() finds the session's connection time in cons output", () => {
  const cons = ` /10.0.0.1:1[1](queued=0,recved=1,sent=1,sid=0x1abc,lop=SESS,est=111,to=10000)
 /10.0.0.2:2[1](queued=0,recved=1,sent=1,sid=0x1ab,lop=SESS,est=222,to=10000)
 /10.0.0.3:3[0](queued=0,recved=1,sent=0)
`;
  expect(establishedAt(cons, 0x1abn)).toBe(222);
  expect(establishedAt(cons, 0x1an)).toBeUndefined();
  // A session id from a server whose id is above 127 is negative.
  expect(establishedAt("sid=0x8000000000000001,est=7,", -(2n ** 63n) + 1n)).toBe(7);
});
