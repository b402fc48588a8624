// @ts-check

/**
 * @typedef {{ status: "killed", killedBy: string[] } | { status: "survived" | "timeout" | "error" }} Result
 *
 * @typedef {object} Runner
 * @property {(tests: string[], options: { isMutated: boolean, timeoutMs: number }) => Promise<Result>} run
 *   runs the tests until one fails; the timeout is that of each test and hook
 * @property {() => Promise<void>} restart discards everything that earlier tests have left behind
 */

/** Many mutants leave a promise unsettled, and each of them costs this long twice. */
const shortTimeoutMs = 2_500;
const longTimeoutMs = 120_000;

/**
 * When each test and each file last detected a mutant. Neighbouring mutants tend to fail the same ones.
 *
 * @type {Map<string, number>}
 */
const detectedAt = new Map();

/** @param {string} test an id of the form `<file>#<title>` */
const fileOf = (test) => test.slice(0, test.indexOf("#"));

/**
 * Runs tests until one detects the mutant. A failure counts only if the test then passes without the mutant, and fails
 * again with it. So neither a slow machine nor the leftovers of an earlier failure raise the score.
 *
 * @param {Runner} runner
 * @param {readonly string[]} tests
 * @returns {Promise<Result>}
 */
export async function testMutant(runner, tests) {
  let remaining = likeliestFirst(tests);
  let timeoutMs = shortTimeoutMs;
  // The batches grow, because vitest loads all files of a run even after a failure.
  for (let count = 4; remaining.length > 0; count *= 4) {
    const batch = remaining.slice(0, count);
    let result = await runner.run(batch, { isMutated: true, timeoutMs });
    if (result.status === "timeout" || result.status === "error") {
      // An endless loop or an unhandled error names no test, and can come from the leftovers.
      await runner.restart();
      result = await runner.run(batch, { isMutated: true, timeoutMs });
    }
    if (result.status === "timeout" || result.status === "error") {
      await runner.restart();
      const control = await runner.run(batch, { isMutated: false, timeoutMs: longTimeoutMs });
      if (control.status === "survived") return result;
    }
    if (result.status !== "killed") {
      remaining = remaining.slice(count);
      continue;
    }
    const [test = ""] = result.killedBy;
    if (await failsOnlyWithMutant(runner, test)) {
      for (const key of [test, fileOf(test)]) detectedAt.set(key, performance.now());
      return result;
    }
    if (timeoutMs > longTimeoutMs) break;
    remaining = remaining.filter((other) => other !== test);
    timeoutMs *= 2;
  }
  return { status: "survived" };
}

/**
 * @param {Runner} runner
 * @param {string} test
 */
async function failsOnlyWithMutant(runner, test) {
  for (const timeoutMs of [shortTimeoutMs, longTimeoutMs]) {
    const startedAt = performance.now();
    const control = await runner.run([test], { isMutated: false, timeoutMs });
    if (control.status === "survived") {
      const scaledMs = shortTimeoutMs + 3 * (performance.now() - startedAt);
      // The test may pass only once in a thread, as that of a one-time warning does.
      if (timeoutMs === longTimeoutMs) await runner.restart();
      return (await runner.run([test], { isMutated: true, timeoutMs: scaledMs })).status === "killed";
    }
    await runner.restart();
  }
  return false;
}

/** @param {readonly string[]} tests */
function likeliestFirst(tests) {
  /** @param {(test: string) => string} keyOf */
  const latestFirst = (keyOf) =>
    tests.toSorted((a, b) => (detectedAt.get(keyOf(b)) ?? 0) - (detectedAt.get(keyOf(a)) ?? 0));
  return [...new Set([...latestFirst((test) => test).slice(0, 10), ...latestFirst(fileOf)])];
}
