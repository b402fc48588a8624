import { type ChildProcess, spawn } from "node:child_process";
import { constants } from "node:os";
import { isatty } from "node:tty";
import type { Lease } from "@quorate/core";
import type { Command } from "commander";
import type { Run } from "./command.ts";
import { enclosingShell } from "./enclosing-shell.ts";
import { CommandError, codeOf, ExitStatus, statusOfSignal } from "./exit-status.ts";
import type { Interrupt } from "./interrupt.ts";
import { parseDuration } from "./option-values.ts";
import { messageOf } from "./output.ts";
import { safeLine } from "./safe-text.ts";

export interface ChildOptions {
  readonly env: Readonly<Record<string, string>>;
  /** The child's stdin. Default: this process's own. */
  readonly input?: Uint8Array;
  /** The right to run: its abort stops the child. */
  readonly right: AbortSignal;
  /** Time from SIGTERM to SIGKILL, milliseconds. */
  readonly killAfterMs: number;
  /** Passes Ctrl-C and similar signals on to the child. */
  readonly interrupt: Interrupt;
  /** Runs before a signal goes on to the child. */
  readonly beforePassingOn?: () => Promise<void>;
}

/**
 * Runs a command with this process's own input and output, and resolves with its exit status once it has ended. It never resolves before,
 * whatever happens, so that nobody else gets the right while the command still runs.
 *
 * @throws CommandError if the command cannot be run; the reason of the interruption if that came first
 */
export async function runChild(line: readonly string[], options: ChildOptions): Promise<number> {
  options.interrupt.signal.throwIfAborted();
  const [program = "", ...args] = line;
  // On a terminal the child has to stay in its foreground group. Elsewhere it gets a group of its own, so that its own children end with it.
  const hasOwnGroup = !isatty(0);
  const child = spawn(program, args, {
    stdio: [options.input === undefined ? ownInput(hasOwnGroup) : "pipe", "inherit", "inherit"],
    env: { ...process.env, ...options.env },
    detached: hasOwnGroup,
  });
  const ended = endOf(child, program);
  // The child may leave some of it unread.
  child.stdin?.on("error", () => {}).end(options.input);
  const send = (signal: NodeJS.Signals): void => signalTo(child, hasOwnGroup, signal);
  let timer: NodeJS.Timeout | undefined;
  const onLost = (): void => {
    send("SIGTERM");
    timer ??= setTimeout(() => send("SIGKILL"), options.killAfterMs);
  };
  // A signal that this process hears of by the next turn of the event loop may be from before the child existed.
  let isNew = true;
  setImmediate(() =>
    setImmediate(() => {
      isNew = false;
    }),
  );
  const onInterrupt = async (): Promise<void> => {
    const { received = "SIGTERM" } = options.interrupt;
    // The terminal sends Ctrl-C to every process in its foreground group.
    const isSent = !hasOwnGroup && received === "SIGINT" && !isNew;
    await options.beforePassingOn?.();
    if (!isSent) send(received);
  };
  const subscriptions = [
    [options.right, onLost],
    [options.interrupt.signal, () => void onInterrupt()],
  ] as const;
  for (const [signal, listener] of subscriptions) {
    signal.addEventListener("abort", listener, { once: true });
    if (signal.aborted) listener();
  }
  // This process may end first, by a second Ctrl-C. The child must not run on without the right.
  const onExit = (): void => send("SIGKILL");
  process.once("exit", onExit);
  try {
    return await ended;
  } finally {
    process.off("exit", onExit);
    clearTimeout(timer);
    for (const [signal, listener] of subscriptions) signal.removeEventListener("abort", listener);
  }
}

/** A shell's command must not read the lines that follow it in the script. */
function ownInput(isScript: boolean): "inherit" | "ignore" {
  return isScript && enclosingShell.getStore() !== undefined ? "ignore" : "inherit";
}

function signalTo(child: ChildProcess, hasOwnGroup: boolean, signal: NodeJS.Signals): void {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  try {
    process.kill(hasOwnGroup ? -child.pid : child.pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

function endOf(child: ChildProcess, program: string): Promise<number> {
  return new Promise((resolve, reject) => {
    child.once("error", (error: NodeJS.ErrnoException) => {
      const status = error.code === "ENOENT" ? ExitStatus.notFound : ExitStatus.notExecutable;
      const why = error.code === "ENOENT" ? "there is no such program" : (error.code ?? error.message);
      reject(new CommandError(`cannot run ${program}: ${why}`, status, { cause: error }));
    });
    child.once("exit", (code, signal) => {
      resolve(signal === null ? (code ?? ExitStatus.failed) : statusOfSignal(constants.signals[signal]));
    });
  });
}

/** The options of commands that run another command while they hold something. */
export interface HoldingOptions {
  readonly killAfter: number;
  readonly id?: string;
}

export const holdingDetails: string =
  "The command finds QUORATE_PATH and QUORATE_FENCING_TOKEN in its environment. If what is held is lost, it gets SIGTERM, and SIGKILL after --kill-after. Its exit status is passed on; 123: lost while it ran, 124: not obtained in time, 125: anything else that kept it from running, 126 and 127: it cannot be run or found.";

/** This leaves a quarter of the default session timeout between the loss as known here and the next holder. */
const defaultKillAfterMs = 2000;

export function addHoldingOptions(command: Command): Command {
  return command
    .option("--kill-after <duration>", "from SIGTERM to SIGKILL once it is lost", parseDuration, defaultKillAfterMs)
    .option("--id <text>", "who this is, for others to see");
}

/**
 * Runs the command under a lease.
 *
 * @throws CommandError if the lease was lost before the command had ended, or had begun
 */
export async function runHolding(
  { out, interrupt }: Run,
  lease: Pick<Lease, "fencingToken" | "signal">,
  path: string,
  line: readonly string[],
  killAfterMs: number,
  more: Partial<Pick<ChildOptions, "env" | "input">> = {},
): Promise<number> {
  const env = { ...more.env, QUORATE_PATH: path, QUORATE_FENCING_TOKEN: lease.fencingToken.toString() };
  const lost = (when: string): CommandError =>
    new CommandError(`${safeLine(path)} was lost ${when} the command ran`, ExitStatus.leaseLost, {
      cause: lease.signal.reason,
    });
  if (lease.signal.aborted) throw lost("before");
  const onLost = (): void => out.warn(`${messageOf(lease.signal.reason)}; stopping the command`);
  lease.signal.addEventListener("abort", onLost, { once: true });
  try {
    const status = await runChild(line, { ...more, env, right: lease.signal, killAfterMs, interrupt });
    if (lease.signal.aborted) throw lost("while");
    return status;
  } finally {
    lease.signal.removeEventListener("abort", onLost);
  }
}

/** The reason why the command did not run, with a status that differs from the command's own. */
export function asNotRun(error: unknown): unknown {
  if (error instanceof CommandError) return error;
  const status = codeOf(error) === "TIMEOUT" ? ExitStatus.notObtained : ExitStatus.notRun;
  return new CommandError(messageOf(error), status, { cause: error });
}
