import { once } from "node:events";
import { access, mkdtemp, rm } from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import tty from "node:tty";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { skipWithout } from "../../../../test/support/process/platform.ts";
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

test("runChild() kills a descendant that ignores SIGTERM after the lease is lost and the child has exited", async () => {
  skipWithout("POSIX signals");
  vi.mocked(tty.isatty).mockReturnValue(false);
  const listener = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void listener.close());
  await once(listener, "listening");
  const code = `process.on("SIGTERM", () => {});
    net.connect(${(listener.address() as AddressInfo).port}, "127.0.0.1").resume();`;
  const lease = new AbortController();
  const argv = ["sh", "-c", '"$0" -e "$1"; true', process.execPath, code];
  const running = runChild(argv, { ...options, leaseSignal: lease.signal, killAfterMs: 500 });
  const [socket] = (await once(listener, "connection")) as [Socket];
  onTestFinished(() => void socket.destroy());
  lease.abort();
  // The connection ends when the shell's child exits.
  expect(await Promise.all([running, text(socket)])).toEqual([143, ""]);
});

/** Starts a script under a lease that stays held. Its worker ignores SIGTERM. Timers can be advanced. */
async function startHeldJob(extra: Partial<ChildOptions>) {
  skipWithout("POSIX signals");
  vi.mocked(tty.isatty).mockReturnValue(false);
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"], shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
  const kill = vi.spyOn(process, "kill");
  const listener = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void listener.close());
  await once(listener, "listening");
  const code = `const socket = net.connect(${(listener.address() as AddressInfo).port}, "127.0.0.1");
    process.on("SIGTERM", () => socket.write("SIGTERM"));
    socket.on("data", () => process.kill(process.ppid, "SIGKILL"));`;
  const lease = { remainingMs: () => 600_000, onExpired: () => {} };
  const running = runChild(["sh", "-c", '"$0" -e "$1"; true', process.execPath, code], { ...options, lease, ...extra });
  const [socket] = (await once(listener, "connection")) as [Socket];
  onTestFinished(() => void socket.destroy());
  return {
    running,
    terminated: once(socket, "data"),
    crashScript: () => socket.write("crash"),
    isKilledAfter(elapsedMs: number): boolean {
      vi.advanceTimersByTime(elapsedMs);
      return kill.mock.calls.some(([, signal]) => signal === "SIGKILL");
    },
  };
}

test("runChild() kills a worker that ignores SIGTERM 30 s after its script has crashed", async () => {
  const job = await startHeldJob({});
  job.crashScript();
  await job.terminated;
  expect([job.isKilledAfter(25_000), job.isKilledAfter(5_000)]).toEqual([false, true]);
  expect(await job.running).toBe(137);
});

test("runChild() kills a stopped job after killAfterWhileHeldMs if its lease is still held", async () => {
  const stop = new AbortController();
  const job = await startHeldJob({ leaseSignal: stop.signal, killAfterWhileHeldMs: 30_000 });
  stop.abort();
  await job.terminated;
  expect([job.isKilledAfter(25_000), job.isKilledAfter(5_100)]).toEqual([false, true]);
  expect(await job.running).toBe(143);
});

const fatalSignals = [
  "SIGQUIT",
  "SIGUSR2",
  "SIGALRM",
  "SIGVTALRM",
  "SIGPROF",
  "SIGXCPU",
  "SIGABRT",
  "SIGTRAP",
  "SIGSYS",
  "SIGPOLL",
  "SIGPWR",
  "SIGSTKFLT",
] as const;

test.each(fatalSignals.filter((name) => name in constants.signals))("runChild() forwards %s", async (name) => {
  skipWithout("POSIX signals");
  // Several of these signals would write a core file.
  const kill = process.kill.bind(process);
  const sent = vi.spyOn(process, "kill").mockImplementation((pid) => kill(pid, "SIGKILL"));
  const listeners = process.listenerCount(name);
  const running = runChild(["sleep", "60"], options);
  expect(process.emit(name)).toBe(true);
  await running;
  expect(sent).toHaveBeenCalledWith(expect.any(Number), name);
  expect(process.listenerCount(name)).toBe(listeners);
});

test.each(["SIGTSTP", "SIGTTIN", "SIGTTOU"] as const)("runChild() ignores %s without a terminal", async (name) => {
  skipWithout("POSIX signals");
  vi.mocked(tty.isatty).mockReturnValue(false);
  const running = runChild(["true"], options);
  expect(process.emit(name)).toBe(true);
  expect(await running).toBe(0);
  expect(interrupt.signal.aborted).toBe(false);
});
