import type { LockContender } from "@quorate/lock";
import { afterEach, expect, test, vi } from "vitest";
import { eventually } from "../../../../../test/support/eventually.ts";
import { Output } from "../../../src/cli/output.ts";
import type { HeldLock } from "../../../src/commands/locks/held-locks.ts";
import { watchLocks } from "../../../src/commands/locks/watch-locks.ts";
import { Terminal } from "../../support/terminal.ts";

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

function lock(path: string, holder: string, ...queue: readonly string[]): HeldLock {
  const contender = (id: string): LockContender => ({
    path: `${path}/${id}`,
    id,
    host: "host",
    sessionId: 1n,
    fencingToken: 7n,
    // In the future, so that the displayed age is always 0 ms.
    since: 2 ** 42,
  });
  return { path, kind: "mutex", holders: [contender(holder)], queue: queue.map(contender) };
}

function terminalOutput(): Output {
  const out = new Output();
  vi.spyOn(out, "isTerminal", "get").mockReturnValue(true);
  return out;
}

test("watchLocks() redraws the table in place on a terminal and leaves the last one", async () => {
  vi.stubEnv("NO_COLOR", "1");
  const terminal = new Terminal(80);
  const seen: (readonly string[])[] = [];
  async function* snapshots(): AsyncGenerator<readonly HeldLock[]> {
    yield [lock("/l", "anna", "boris"), lock("/l/below", "clara")];
    await eventually(() => terminal.lines.length > 1);
    seen.push(terminal.lines);
    yield [lock("/l", "boris")];
  }
  await watchLocks(terminalOutput(), "/l", snapshots());
  const [head, below] = ["STATE", "LOCK"].map((word) => expect.stringMatching(new RegExp(`^${word} `)) as string);
  const row = (...cells: readonly string[]): string =>
    expect.stringMatching(new RegExp(`^${cells.join(" +")}\\b`)) as string;
  expect(seen).toEqual([
    [head, row("holds", "anna"), row("waits, 1", "boris"), "", below, row("/l/below", "mutex", "clara"), ""],
  ]);
  expect(terminal.lines).toEqual([head, row("holds", "boris"), ""]);
});

test("watchLocks() truncates a table that is taller than the terminal", async () => {
  const terminal = new Terminal(80, 5);
  async function* snapshots(): AsyncGenerator<readonly HeldLock[]> {
    yield ["a", "b", "c", "d", "e"].map((name) => lock(`/l/${name}`, name));
  }
  await watchLocks(terminalOutput(), "/l", snapshots());
  expect(terminal.lines).toHaveLength(5);
  expect(terminal.lines.slice(-2)).toEqual(["... and 3 more", ""]);
});
