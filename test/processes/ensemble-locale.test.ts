import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { startEnsemble } from "../support/servers/ensembles.ts";

test.for(["", "xx_XX.UTF-8"])("a process ensemble starts in a non-ASCII directory with LANG=%j", async (lang) => {
  const directory = await mkdtemp(join(tmpdir(), "quorate-café-"));
  const previous = process.cwd();
  onTestFinished(async () => {
    process.chdir(previous);
    vi.unstubAllEnvs();
    await rm(directory, { recursive: true });
  });
  process.chdir(directory);
  vi.stubEnv("TMPDIR", directory).stubEnv("LANG", lang).stubEnv("LC_ALL", undefined).stubEnv("LC_CTYPE", undefined);
  await using ensemble = await startEnsemble({ nodes: 1, provider: "process" });
  expect(await ensemble.status()).toMatchObject([{ mode: "standalone" }]);
});
