import { subscribe } from "node:diagnostics_channel";
import { relative, sep } from "node:path";
import { type RunnerTask, type RunnerTestCase, type RunnerTestFile, TestRunner } from "vitest";
import { type Need, needs } from "./needs.ts";

/** A thrown value as vitest reports it, without its prototype. */
interface Thrown {
  readonly code?: unknown;
  readonly capability?: unknown;
  readonly cause?: unknown;
  /** The actual value of a failed assertion. */
  readonly actual?: unknown;
}

/** The polling timeout for listed tests, which are expected to fail and would otherwise wait for the full timeout. */
const listedBoundMs = "5000";

/**
 * Runs suites on a driver or servers that lack some capabilities. A failed test counts as skipped, with a note that
 * names the capability, only if:
 *
 * - each of its failures is an UnsupportedError, is caused by one, or is an assertion about one; or
 * - it is listed in `needs.ts`. A listed test fails if it passes, and a suite fails if its list names a test that does
 *   not exist.
 */
export default class CapabilityRunner extends TestRunner {
  /**
   * The capabilities that were reported missing during the current test. A failed assertion does not always name them.
   */
  readonly #unsupported = new Set<string>();

  constructor(...options: ConstructorParameters<typeof TestRunner>) {
    super(...options);
    subscribe("tracing:quorate:operation:error", (message) => {
      const capability = missingCapabilityOf((message as { readonly error?: unknown }).error);
      if (capability !== undefined) this.#unsupported.add(capability);
    });
  }

  onCollected(files: RunnerTestFile[]): void {
    for (const file of files) {
      const there = new Set(titlesBelow(file));
      const stale = Object.keys(needs[projectOf(file)]?.[suiteOf(file)] ?? {}).filter((title) => !there.has(title));
      if (stale.length === 0 || file.result?.state === "fail") continue;
      file.result = { state: "fail", errors: stale.map((title) => staleEntry(title, "is not a test of this suite")) };
    }
  }

  override onBeforeTryTask(test: RunnerTestCase): void {
    super.onBeforeTryTask(test);
    this.#unsupported.clear();
    if (listedNeed(test) === undefined) delete process.env["QUORATE_EVENTUALLY_MS"];
    else process.env["QUORATE_EVENTUALLY_MS"] = listedBoundMs;
  }

  onAfterRetryTask(test: RunnerTestCase): void {
    const { result } = test;
    const listed = listedNeed(test);
    if (result === undefined) return;
    if (result.state === "pass" && typeof listed === "string") {
      return void Object.assign(result, {
        state: "fail",
        errors: [staleEntry(titleOf(test), `passes without ${listed}`)],
      });
    }
    if (result.state !== "fail") return;
    const missing = listed === undefined ? this.#missingCapabilitiesOf(result.errors ?? []) : [capabilityOf(listed)];
    if (missing === undefined) return;
    // Has the same effect as `context.skip()`.
    Object.assign(result, { state: "skip", pending: true, note: `needs ${missing.join(", ")}` });
  }

  /** The missing capabilities, or undefined if any failure has another cause. */
  #missingCapabilitiesOf(failures: readonly Thrown[]): readonly string[] | undefined {
    const missing = new Set<string>();
    for (const failure of failures) {
      const lack = missingCapabilityOf(failure) ?? missingCapabilityOf(failure.actual);
      if (lack !== undefined) missing.add(lack);
      else if (isAboutUnsupportedError(failure) && this.#unsupported.size > 0)
        for (const each of this.#unsupported) missing.add(each);
      else return undefined;
    }
    return missing.size === 0 ? undefined : [...missing].sort();
  }
}

/** The missing capability that this error, or one of its causes, names. */
function missingCapabilityOf(error: unknown): string | undefined {
  for (let each = error; typeof each === "object" && each !== null; each = (each as Thrown).cause) {
    const { code, capability } = each as Thrown;
    if (code === "UNSUPPORTED" && typeof capability === "string") return capability;
  }
  return undefined;
}

/** For a partial match, vitest keeps only the printed form of the compared part. */
function isAboutUnsupportedError({ actual }: Thrown): boolean {
  return typeof actual === "string" && actual.startsWith('UnsupportedError {\n  "code": "UNSUPPORTED"');
}

function capabilityOf(need: Need): string {
  return typeof need === "string" ? need : need.sometimes;
}

function listedNeed(test: RunnerTestCase): Need | undefined {
  return needs[projectOf(test.file)]?.[suiteOf(test.file)]?.[titleOf(test)];
}

/** The test's title, prefixed with those of its `describe` blocks. */
function titleOf(test: RunnerTestCase): string {
  const names = [test.name];
  for (let above = test.suite; above !== undefined; above = above.suite) names.unshift(above.name);
  return names.join(" > ");
}

function projectOf(file: RunnerTestFile): string {
  return file.projectName ?? "";
}

/** Such as `integration/all-backends/lock`. */
function suiteOf(file: RunnerTestFile): string {
  return relative("test", file.name)
    .replaceAll(sep, "/")
    .replace(/(\.extended)?\.test\.ts$/, "");
}

function titlesBelow(task: RunnerTask): string[] {
  return task.type === "suite" ? task.tasks.flatMap(titlesBelow) : [titleOf(task)];
}

function staleEntry(title: string, why: string): { name: string; message: string } {
  return { name: "Error", message: `stale entry in test/support/by-driver/needs.ts: "${title}" ${why}` };
}
