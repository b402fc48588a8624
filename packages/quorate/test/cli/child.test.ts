import { access, mkdtemp, rm } from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import tty from "node:tty";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { skipWithout } from "../../../../test/support/platform.ts";
import { type ChildOptions, runChild } from "../../src/cli/child.ts";
import { Interrupt } from "../../src/cli/interrupt.ts";

let interrupt: Interrupt;
let options: ChildOptions;

beforeEach(() => {
  vi.spyOn(tty, "isatty").mockReturnValue(true);
  syncBuiltinESMExports();
  interrupt = new Interrupt();
  options = { env: {}, leaseSignal: new AbortController().signal, killAfterMs: 0, interrupt };
});

afterEach(() => {
  interrupt.close();
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

test("runChild() does not start the command after an interruption", async () => {
  const directory = await mkdtemp(join(tmpdir(), "quorate-child-"));
  try {
    process.emit("SIGINT");
    await expect(runChild(["touch", join(directory, "run")], options)).rejects.toThrow("interrupted: SIGINT");
    await expect(access(join(directory, "run"))).rejects.toThrow("ENOENT");
  } finally {
    await rm(directory, { recursive: true });
  }
});

test("runChild() does not forward Ctrl-C on a terminal, which has already delivered it", async () => {
  skipWithout("POSIX commands");
  const kill = vi.spyOn(process, "kill");
  const right = new AbortController();
  const running = runChild(["sleep", "600"], { ...options, leaseSignal: right.signal });
  for (let turn = 0; turn < 3; turn++) await new Promise(setImmediate);
  process.emit("SIGINT");
  await new Promise(setImmediate);
  expect(kill).not.toHaveBeenCalled();
  right.abort();
  expect(await running).toBe(143);
});

test("runChild() forwards a Ctrl-C that arrived while the child was starting", async () => {
  skipWithout("POSIX commands");
  const running = runChild(["sleep", "600"], options);
  // The event loop delivers signals between two rounds of setImmediate().
  await new Promise(setImmediate);
  process.emit("SIGINT");
  expect(await running).toBe(130);
});
