import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readdir, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { EnsembleProvider } from "@quorate/testing";
import { build } from "rolldown";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { dockerLeftovers, processesWith } from "../support/servers/leftovers.ts";
import { providersHere } from "../support/servers/providers.ts";

const providers = await providersHere();

/** Every descendant of the owner inherits its `TMPDIR`, even the watchdog. */
const descendants = (directory: string): Promise<readonly string[]> => processesWith(`TMPDIR=${directory}`);

async function temporaryDirectory(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "quorate-abandoned-"));
  onTestFinished(async () => {
    for (const left of await descendants(directory)) process.kill(Number(left), "SIGKILL");
    await rm(directory, { recursive: true, force: true, maxRetries: 5 });
  });
  return directory;
}

/** The environment of a process that starts an ensemble. Testcontainers' reaper would hide a failure of the watchdog. */
function ownerEnvironment(directory: string, provider: EnsembleProvider): NodeJS.ProcessEnv {
  const labels = { "org.quorate.run": process.env["QUORATE_TEST_RUN"] ?? "none", "org.quorate.test": directory };
  const ensemble = JSON.stringify({ nodes: 1, provider, labels });
  return { ...process.env, TMPDIR: directory, TESTCONTAINERS_RYUK_DISABLED: "true", ENSEMBLE: ensemble };
}

async function expectNoLeftovers(directory: string, provider: EnsembleProvider): Promise<void> {
  await eventually(async () => {
    expect(await descendants(directory)).toEqual([]);
    return true;
  });
  expect((await readdir(directory)).filter((name) => name.startsWith("quorate-ensemble-"))).toEqual([]);
  if (provider === "docker") expect(await dockerLeftovers(`org.quorate.test=${directory}`)).toEqual([]);
}

type Ending = "a test's timeout" | "a hook's timeout" | "Ctrl-C" | "SIGKILL" | "SIGKILL of the process group";

const cases: readonly (readonly [Ending, EnsembleProvider, pool: string])[] = [
  ["a test's timeout", "process", "forks"],
  ["a hook's timeout", "process", "threads"],
  ["Ctrl-C", "process", "forks"],
  ["SIGKILL", "process", "threads"],
  ["SIGKILL of the process group", "process", "forks"],
  ["a test's timeout", "docker", "threads"],
  ["SIGKILL of the process group", "docker", "forks"],
];

test.for(cases.filter(([, provider]) => providers.includes(provider)))(
  "%s leaves nothing of an ensemble (provider %s, pool %s)",
  async ([ending, provider, pool]) => {
    const directory = await temporaryDirectory();
    const env = { ...ownerEnvironment(directory, provider), HANGS_IN: /(test|hook)'s timeout/.exec(ending)?.[1] };
    const root = join(import.meta.dirname, "abandoning");
    const args = ["node_modules/vitest/vitest.mjs", "run", "--root", root, "--pool", pool, "--no-cache"];
    const vitest = spawn(process.execPath, args, { env, detached: true, stdio: ["ignore", "pipe", "ignore"] });
    const exited = once(vitest, "exit");
    const { pid = Number.NaN } = vitest;
    let output = "";
    vitest.stdout.on("data", (text) => (output += String(text)));
    await eventually(() => output.includes("the ensemble has started"));

    if (ending === "Ctrl-C") process.kill(-pid, "SIGINT");
    else if (ending === "SIGKILL") process.kill(pid, "SIGKILL");
    else if (ending === "SIGKILL of the process group") process.kill(-pid, "SIGKILL");
    await exited;

    await expectNoLeftovers(directory, provider);
  },
);

test.for(providers)(
  "process.exit() leaves nothing if a bundler has replaced async functions with its helpers (provider %s)",
  async (provider) => {
    const directory = await temporaryDirectory();
    await symlink(resolve("node_modules"), join(directory, "node_modules"));
    const file = join(directory, "exits.mjs");
    await build({
      input: join(import.meta.dirname, "abandoning/exits.ts"),
      platform: "node",
      external: ["testcontainers"],
      transform: { target: "es2016" },
      output: { dir: directory, entryFileNames: "[name].mjs", chunkFileNames: "[name].mjs" },
      logLevel: "silent",
    });
    const owner = spawn(process.execPath, [file], { env: ownerEnvironment(directory, provider), stdio: "inherit" });
    expect(await once(owner, "exit")).toEqual([0, null]);
    await expectNoLeftovers(directory, provider);
  },
);
