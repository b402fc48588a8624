import { expect, test, vi } from "vitest";
import { type Result, type Runner, testMutant } from "../mutation/test-mutant.mjs";

const tests = Array.from({ length: 30 }, (_, index) => `file#${index}`);

interface Run {
  readonly id: string;
  readonly isMutated: boolean;
  readonly timeoutMs: number;
  readonly isFirst: boolean;
  readonly hasRestarted: boolean;
  /** Whether the test has run since the last restart. */
  readonly isRepeated: boolean;
}

test.for<[Result["status"], string, (run: Run) => boolean | "timeout" | "error"]>([
  ["survived", "no test fails", () => false],
  ["killed", "only the last test detects it", ({ id, isMutated }) => isMutated && id === "file#29"],
  ["survived", "the machine stalls once", ({ isFirst }) => isFirst],
  ["survived", "every test needs ten seconds", ({ timeoutMs }) => timeoutMs < 10_000],
  [
    "killed",
    "every test needs ten seconds, and one detects it",
    ({ id, isMutated, timeoutMs }) => timeoutMs < 10_000 || (isMutated && id === "file#20"),
  ],
  ["survived", "a test fails without it too", ({ id }) => id === "file#3"],
  ["survived", "the leftovers of another mutant fail a test", ({ hasRestarted }) => !hasRestarted],
  ["survived", "the leftovers of another mutant loop forever", ({ hasRestarted }) => !hasRestarted && "timeout"],
  ["survived", "the leftovers of another mutant throw", ({ hasRestarted }) => !hasRestarted && "error"],
  ["survived", "a test passes only once in a thread", ({ id, isRepeated }) => id === "file#3" && isRepeated],
  ["survived", "a test exceeds the CPU limit without it too", ({ id }) => id === "file#3" && "timeout"],
  ["timeout", "it loops forever", ({ isMutated }) => isMutated && "timeout"],
])("testMutant() reports a mutant as %s if %s", async ([status, , fails], { onTestFinished }) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  let runs = 0;
  let hasRestarted = false;
  const ran = new Set(tests);
  const runner: Runner = {
    async run(ids, options) {
      const isFirst = runs++ === 0;
      for (const id of ids) {
        const failure = fails({ id, ...options, isFirst, hasRestarted, isRepeated: ran.has(id) });
        ran.add(id);
        if (failure !== false) return failure === true ? { status: "killed", killedBy: [id] } : { status: failure };
        vi.advanceTimersByTime(10_000);
      }
      return { status: "survived" };
    },
    async restart() {
      hasRestarted = true;
      ran.clear();
    },
  };
  expect(await testMutant(runner, tests)).toMatchObject({ status });
});
