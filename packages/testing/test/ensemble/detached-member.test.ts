import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { DetachedMember } from "../../src/ensemble/local-cluster/detached-member.ts";

let directory: string;

/** After its exec, the process has no zoo.cfg in its command line, like any process during an exec. */
function openMember(pidFile = "pid"): DetachedMember {
  const config = join(directory, "zoo.cfg");
  const command = { program: "sh", args: ["-c", "exec sleep 60", config], logFile: join(directory, "log") };
  return new DetachedMember(1, command, join(directory, pidFile), 0, [config]);
}

async function startMember(): Promise<number> {
  skipWithout("/proc");
  await openMember().start();
  const pid = Number(await readFile(join(directory, "pid"), "utf8"));
  await eventually(async () => expect(await readFile(`/proc/${pid}/cmdline`, "utf8")).toMatch(/^sleep/));
  return pid;
}

describe("a started member whose command line does not identify it", () => {
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), "quorate-detached-member-"));
  });

  afterEach(async () => {
    await openMember().kill();
    await rm(directory, { recursive: true });
  });

  test("is alive until stop() ends its process", async () => {
    const pid = await startMember();
    expect(await openMember().isAlive()).toBe(true);
    await openMember().stop();
    expect(await openMember().isAlive()).toBe(false);
    expect(() => process.kill(pid, 0)).toThrow("ESRCH");
  });

  test("is not mistaken for a member whose stale pid file has the same pid", async () => {
    await writeFile(join(directory, "stale"), `${await startMember()}\n`);
    expect(await openMember("stale").isAlive()).toBe(false);
  });
});
