import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { javaRuntime } from "../../src/ensemble/process/java-runtime.ts";

test.each([
  ["logback.xml", ["lib/*", "conf"]],
  ["log4j.properties", ["lib/*"]],
])("javaRuntime() gives a release with conf/%s the class path %j", async (settings, expected) => {
  skipWithout("POSIX commands");
  const home = mkdtempSync(join(tmpdir(), "quorate-release-"));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(home, { recursive: true });
  });
  for (const file of ["bin/java", "lib/zookeeper-3.jar", `conf/${settings}`]) {
    mkdirSync(join(home, dirname(file)));
    writeFileSync(join(home, file), "#!/bin/sh\n", { mode: 0o755 });
  }
  vi.stubEnv("JAVA_HOME", home);
  const { classPath } = await javaRuntime(home);
  expect(classPath.split(delimiter)).toEqual(expected.map((entry) => join(home, entry)));
});
