import { execFile } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../support/eventually.ts";
import { failedAssertions } from "../support/runner/failed-assertions.ts";

const failing = Object.entries<() => unknown>({
  "expect().toBe()": () => expect(1).toBe(2),
  "expect.fail()": () => expect.fail(),
  "expect.unreachable()": () => expect.unreachable(),
  "expect().resolves with another value": () => expect(Promise.resolve(1)).resolves.toBe(2),
  "expect().resolves.not with a rejection": () => expect(Promise.reject(new Error("failed"))).resolves.not.toBe(2),
  "expect().rejects with a value": () => expect(Promise.resolve(1)).rejects.toThrow("failed"),
});

for (const [name, assertion] of failing) {
  test(`${name} records its failure if the error is caught`, async () => {
    await Promise.allSettled([Promise.resolve().then(assertion)]);
    expect(failedAssertions.size).toBe(1);
    failedAssertions.clear();
  });

  test(`${name} does not fail its test if eventually() retries it`, async () => {
    let attempts = 0;
    await eventually(() => ++attempts > 1 || assertion(), { intervalMs: 0 });
  });
}

test("expect.poll() does not fail its test if a later attempt passes", async () => {
  let attempts = 0;
  await expect.poll(() => ++attempts, { interval: 1 }).toBe(2);
});

test("failedAssertions is the same set if its module is loaded again", async () => {
  const reloaded = await vi.importActual("../support/runner/failed-assertions.ts?again");
  expect(reloaded["failedAssertions"]).toBe(failedAssertions);
});

test("a caught failure in a hook, a test or a concurrent test fails the run", async () => {
  const root = await mkdtemp(join(tmpdir(), "quorate-assertions-"));
  onTestFinished(() => rm(root, { recursive: true }));
  const callers = ["beforeAll(", "afterEach(", "afterAll(", 'test("catches", ', 'test.concurrent("catches", '];
  for (const [index, caller] of callers.entries()) {
    const source = `${caller}() => { try { expect(1).toBe(2); } catch {} }); test("passes", () => {});`;
    await writeFile(join(root, `${index}.test.mjs`), source);
  }
  const setupFiles = [join(import.meta.dirname, "../support/runner/swallowed-assertions.ts")];
  const config = { test: { setupFiles, globals: true, isolate: false, maxWorkers: 1, testTimeout: 0, hookTimeout: 0 } };
  await writeFile(join(root, "vitest.config.mjs"), `export default ${JSON.stringify(config)};`);
  const args = [join(import.meta.dirname, "../../node_modules/vitest/vitest.mjs"), "run", "--reporter", "json"];
  const output = await new Promise<string>((resolve) => {
    execFile(process.execPath, args, { cwd: root }, (_error, stdout) => resolve(stdout));
  });
  expect(output.match(/an assertion failed unnoticed/g), output).toHaveLength(callers.length);
});
