/** The release script runs with a shell script in place of `npm`. test/packaging runs it with the installed npm. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { publishedPackages } from "../../scripts/release/commands.mjs";
import { skipWithout } from "../support/process/platform.ts";

test.for([
  { npm: 11, name: "@quorate/core" },
  { npm: 12, name: ["@quorate/core"] },
])("publishedPackages() returns the published names from the output of npm $npm", async ({ name }) => {
  skipWithout("POSIX commands");
  const directory = await mkdtemp(join(tmpdir(), "quorate-npm-"));
  onTestFinished(async () => {
    vi.unstubAllEnvs();
    await rm(directory, { recursive: true });
  });
  const output = JSON.stringify({ "@quorate/core": name, error: { "@quorate/lock": { code: "E404" } } });
  await writeFile(join(directory, "npm"), `#!/bin/sh\necho '${output}'\nexit 1\n`, { mode: 0o755 });
  vi.stubEnv("PATH", directory);
  expect(publishedPackages("0.1.0", [])).toEqual(new Set(["@quorate/core"]));
});
