import { describe, expect, test } from "vitest";
import { aheadMs, clockFindings, establishedAt } from "../../../src/commands/doctor/check-clocks.ts";

describe("clocks of servers", () => {
  const clock = (server: string, ms: number): { server: string; aheadMs: number; by: string } => ({
    server,
    aheadMs: ms,
    by: "cons",
  });

  test("that agree with each other and with ours are in order", () => {
    expect(clockFindings([clock("a", -1000), clock("b", 0)])).toEqual([
      { check: "clocks", verdict: "ok", found: "2 of the servers and ours agree within 1000 ms (by cons)" },
    ]);
  });

  test("that differ are told one by one, though none is far from ours", () => {
    expect(clockFindings([clock("a", -700), clock("b", 700), clock("c", 0)])).toMatchObject([
      { verdict: "warning", found: "the servers differ by 1.4 s; against ours: a -700 ms, b +700 ms, c +0 ms" },
    ]);
  });

  test("that agree, but not with ours, leave the blame to ours", () => {
    expect(clockFindings([clock("a", 5000), clock("b", 5200)])).toMatchObject([
      { verdict: "warning", found: "ours is 5.2 s behind the servers', which agree" },
    ]);
    expect(clockFindings([clock("a", -5000)])).toMatchObject([{ found: expect.stringContaining("ahead of") }]);
  });

  test("that cannot be measured are told, and prove nothing", () => {
    expect(clockFindings([{ server: "a", reason: "no answer" }])).toEqual([
      { check: "clocks", verdict: "ok", found: "not measured at a: no answer" },
    ]);
    expect(clockFindings([clock("a", 0), { server: "b", reason: "no answer" }])).toHaveLength(2);
  });
});

test("a moment is known to be elsewhere only as far as both clocks are sure of it", () => {
  const ours = { from: 1000, to: 1010 };
  expect(aheadMs({ from: 1005, to: 1005 }, ours)).toBe(0);
  expect(aheadMs({ from: 500, to: 1499 }, ours)).toBe(0);
  expect(aheadMs({ from: 3000, to: 3999 }, ours)).toBe(1990);
  expect(aheadMs({ from: 0, to: 999 }, ours)).toBe(-1);
});

test("cons tells when our own connection was accepted, among those of others", () => {
  const cons = ` /10.0.0.1:1[1](queued=0,recved=1,sent=1,sid=0x1abc,lop=SESS,est=111,to=10000)
 /10.0.0.2:2[1](queued=0,recved=1,sent=1,sid=0x1ab,lop=SESS,est=222,to=10000)
 /10.0.0.3:3[0](queued=0,recved=1,sent=0)
`;
  expect(establishedAt(cons, 0x1abn)).toBe(222);
  expect(establishedAt(cons, 0x1an)).toBeUndefined();
  // Of a server whose id is above 127.
  expect(establishedAt("sid=0x8000000000000001,est=7,", -(2n ** 63n) + 1n)).toBe(7);
});
