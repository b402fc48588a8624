import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { type JobScope, jobOf } from "../../src/cli/job.ts";
import * as table from "../../src/cli/process-table.ts";

const ownSession: JobScope = { kind: "own-session", id: "id" };
const sharedGroup: JobScope = { kind: "shared-group", id: "id", group: 5, session: 5 };

let processes: table.ProcessStat[];
let signalled: number[];
let hasExited: boolean;
const child = { pid: 10, startTicks: 1, hasExited: () => hasExited };

function stat(pid: number, parent: number, session: number, startTicks = 1): table.ProcessStat {
  return { pid, name: "sh", parent, group: session, session, startTicks, isZombie: false };
}

beforeEach(() => {
  [processes, signalled, hasExited] = [[], [], false];
  vi.spyOn(table, "hasProc").mockReturnValue(true);
  vi.spyOn(table, "runningProcesses").mockImplementation(() => processes);
  vi.spyOn(table, "variableOf").mockReturnValue("");
  vi.spyOn(table, "isStillRunning").mockImplementation(({ pid, startTicks }) =>
    processes.some((one) => one.pid === pid && one.startTicks === startTicks),
  );
  vi.spyOn(process, "kill").mockImplementation((target, signal) => {
    if (signal !== 0) signalled.push(target);
    else if (!processes.some(({ group }) => group === -target)) throw new Error("ESRCH");
    return true;
  });
});

afterEach(() => vi.restoreAllMocks());

test("signalAll() spares the sessions of other processes that have reused the pids of the job", () => {
  processes = [stat(10, 2, 10), stat(20, 10, 20), stat(30, 10, 30)];
  const job = jobOf(child, ownSession);
  job.findMembers();
  hasExited = true;
  processes = [stat(10, 1, 10, 9), stat(20, 1, 20, 9), stat(21, 20, 20, 9), stat(30, 1, 30)];
  job.signalAll("SIGKILL");
  expect(signalled).toEqual([-30]);
});

test.each([
  ["reaches a descendant in another session", 10, [-10, -20]],
  ["spares a daemon, which is in another session and whose parent has exited", 1, [-10]],
])("signalAll() %s", (_, parent, expected) => {
  processes = [stat(10, 2, 10), stat(20, parent, 20)];
  jobOf(child, ownSession).signalAll("SIGKILL");
  expect(signalled).toEqual(expected);
});

test("stop() after Ctrl-C signals the leader of another group, and its worker after the leader has exited", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  processes = [stat(10, 2, 5), { ...stat(20, 10, 5), group: 20 }, { ...stat(21, 20, 5), group: 20 }];
  jobOf(child, sharedGroup).stop("SIGINT", "terminal");
  expect(signalled).toEqual([20]);
  hasExited = true;
  processes = processes.slice(2);
  vi.runAllTimers();
  expect(signalled).toEqual([20, 21]);
});

test("signalAll() reaches a session in which a new process has replaced all members", () => {
  const job = jobOf(child, ownSession);
  hasExited = true;
  processes = [stat(11, 1, 10)];
  job.signalAll("SIGKILL");
  expect(signalled).toEqual([-10]);
});

test("signalAll() reaches a child that /proc hides, and its visible descendants", () => {
  processes = [stat(20, 10, 5), stat(6, 2, 5)];
  jobOf(child, sharedGroup).signalAll("SIGKILL");
  expect(signalled).toEqual([10, 20]);
});

test.each([true, false])("a job that has ended stays so if its session's id is reused (/proc: %s)", (hasProc) => {
  vi.mocked(table.hasProc).mockReturnValue(hasProc);
  const job = jobOf(child, ownSession);
  hasExited = true;
  processes = [stat(11, 1, 10)];
  expect(job.isRunning()).toBe(true);
  processes = [];
  expect(job.isRunning()).toBe(false);
  processes = [stat(12, 1, 10, 9)];
  job.signalAll("SIGKILL");
  expect([job.isRunning(), signalled]).toEqual([false, []]);
});

test.each([
  ["the group of a child in its own session", ownSession, undefined, [-10]],
  ["only a child that shares the group", sharedGroup, undefined, [10]],
  ["no process after Ctrl-C on a terminal", sharedGroup, "terminal", []],
] as const)("stop() without /proc signals %s", (_, scope, sender, expected) => {
  vi.mocked(table.hasProc).mockReturnValue(false);
  jobOf(child, scope).stop("SIGINT", sender);
  expect(signalled).toEqual(expected);
});
