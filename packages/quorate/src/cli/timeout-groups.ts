/**
 * `timeout` leads a process group, and signals all of it. A second SIGTERM would end a worker in the middle of its
 * cleanup, if it uses `process.once()` or a shell's `trap … EXIT`.
 *
 * @module
 */
import { uptime } from "node:os";
import { argumentsOf, type ProcessId } from "./process-table.ts";

interface Process extends ProcessId {
  readonly name: string;
  readonly group: number | undefined;
}

/** The options with which `timeout` still sends SIGTERM to its whole group, unlike `--foreground` or `-s INT`. */
const option = /-[pv]|--verbose|--preserve-status|(?:-k ?|--kill-after[= ])\S+|(?:-s ?|--signal[= ])(?:SIG)?TERM|--/;
const commandLine = new RegExp(`^(?:(?:${option.source}) )*([\\d.]+)([smhd]?) `);
const secondsPerUnit: Readonly<Record<string, number>> = { m: 60, h: 3600, d: 86_400 };
/** Linux's USER_HZ. */
const ticksPerSecond = 100;
const forwardedSignals: readonly NodeJS.Signals[] = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"];

/** The process groups of a job that a `timeout` signals. */
export class TimeoutGroups {
  /** For each running `timeout`, the uptime in seconds at which it fires. */
  #deadlines = new Map<number, number>();
  #fired: readonly number[] = [];

  /** The groups whose `timeout` has sent SIGTERM and has exited. */
  get fired(): readonly number[] {
    return this.#fired;
  }

  /** Takes the result of each scan of the job. */
  update(members: readonly Process[]): void {
    const previous = this.#deadlines;
    this.#deadlines = new Map();
    for (const member of members) {
      const deadline = previous.get(member.pid) ?? deadlineOf(member);
      if (deadline !== undefined) this.#deadlines.set(member.pid, deadline);
    }
    const fired = [...previous].filter(([pid, deadline]) => !this.#deadlines.has(pid) && deadline <= uptime());
    this.#fired = [...this.#fired, ...fired.map(([pid]) => pid)].filter((id) =>
      members.some(({ group }) => group === id),
    );
  }

  /** The groups to which one of `recipients` forwards `signal`. */
  forwarding(recipients: readonly Process[], signal: NodeJS.Signals): number[] {
    if (!forwardedSignals.includes(signal)) return [];
    return recipients.map(({ pid }) => pid).filter((pid) => this.#deadlines.has(pid));
  }
}

/** Returns undefined unless the process is a `timeout` that signals its group. */
function deadlineOf({ pid, name, group, startTicks }: Process): number | undefined {
  if (name !== "timeout" || pid !== group || startTicks === undefined) return undefined;
  const [, amount, unit = ""] = commandLine.exec(argumentsOf(pid).slice(1).join(" ")) ?? [];
  if (amount === undefined) return undefined;
  // A duration of 0 disables the timer.
  const seconds = Number(amount) * (secondsPerUnit[unit] ?? 1) || Number.POSITIVE_INFINITY;
  // Both clocks are rounded down to a tick.
  return (startTicks - 1) / ticksPerSecond + seconds;
}
