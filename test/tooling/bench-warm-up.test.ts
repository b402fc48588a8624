import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { formatJitShare, type JitSample, warmRounds } from "../bench/recipes/warm-up.ts";

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["performance"] });
});

afterEach(() => {
  vi.useRealTimers();
});

/** Measures three rounds of a Node.js library and a JVM. Each takes 10 s. */
function roundsWith(jitShareIn: (round: number) => number): Promise<(JitSample & { round: number })[][]> {
  let round = 0;
  const node = async () => ({ round: ++round });
  const jvm = async () => {
    vi.advanceTimersByTime(10_000);
    return { round, jitShare: jitShareIn(round) };
  };
  return warmRounds<JitSample & { round: number }>([node, jvm], 3, 1);
}

test.each([
  { jvm: "is warm", coldRounds: 0, kept: [1, 2, 3], jit: "1%" },
  { jvm: "compiles for five rounds", coldRounds: 5, kept: [5, 6, 7], jit: "1%" },
  { jvm: "never stops compiling", coldRounds: Infinity, kept: [13, 14, 15], jit: "30%, not warm" },
])("if the JVM $jvm, the benchmark keeps the rounds $kept of both libraries", async ({ coldRounds, kept, jit }) => {
  const samples = await roundsWith((round) => (round <= coldRounds ? 0.3 : 0.01));
  expect(samples.map((own) => own.map(({ round }) => round))).toEqual([kept, kept]);
  expect(samples.map(formatJitShare)).toEqual(["", jit]);
});
