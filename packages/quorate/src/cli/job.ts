import type { ChildProcess } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";

/** The processes of a command on POSIX: the child, and the descendants that have stayed in its process group. */
export interface Job {
  kill(signal: NodeJS.Signals): void;
  /** Whether a process still runs after the child has exited. Zombies do not count. */
  isRunning(): boolean;
}

/** The job of a child that leads a process group. The group's id is not reused while it has members. */
export function jobInOwnGroup({ pid }: ChildProcess): Job {
  let members: ProcessStat[] = [];
  return {
    kill(signal) {
      if (pid !== undefined) sendSignal(-pid, signal);
    },
    isRunning() {
      if (pid === undefined) return false;
      if (!hasProc()) return sendSignal(-pid, 0);
      if (members.some(isStillRunning)) return true;
      // In a container without an init process, zombies stay in the group forever.
      members = membersOf(pid);
      return members.some(({ isZombie }) => !isZombie);
    },
  };
}

/**
 * The job of a child in the process group of this process. That group may also contain the calling script and the rest
 * of a pipeline, which must not be signalled or awaited. Without Linux's /proc, the job is only the child.
 *
 * @param marker an entry of the child's environment, which identifies a descendant after its parent has exited
 */
export function jobInSharedGroup(child: ChildProcess, marker: string): Job {
  let members: ProcessStat[] = [];
  const hasExited = (): boolean => child.exitCode !== null || child.signalCode !== null;
  const findPids = (): number[] => {
    const group = membersOf(statOf("self")?.group).filter(({ isZombie }) => !isZombie);
    const marked = group.filter(({ pid }) => readProc(pid, "environ").split("\0").includes(marker));
    const pids = new Set([...members.filter(isStillRunning), ...marked].map(({ pid }) => pid));
    if (child.pid !== undefined && !hasExited()) pids.add(child.pid);
    for (const found of pids) for (const { pid, parent } of group) if (parent === found) pids.add(pid);
    members = group.filter(({ pid }) => pids.has(pid));
    return [...pids];
  };
  return {
    kill(signal) {
      if (signal !== "SIGKILL" && !hasExited()) {
        // The child may forward the signal, as npm does, and a second one can cut a worker's shutdown short.
        findPids();
        child.once("exit", () => this.kill(signal));
        if (child.pid !== undefined) sendSignal(child.pid, signal);
        return;
      }
      const signalled = new Set<number>();
      for (let pids = findPids(); pids.length > 0; ) {
        for (const pid of pids) {
          sendSignal(pid, signal);
          signalled.add(pid);
        }
        // A process may have forked since the listing. After any other signal, the new process may be a cleanup step.
        pids = signal === "SIGKILL" ? findPids().filter((pid) => !signalled.has(pid)) : [];
      }
    },
    isRunning: () => members.some(isStillRunning) || findPids().length > 0,
  };
}

/** @returns whether the target exists, even if it belongs to another user */
function sendSignal(target: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(target, signal);
  } catch (error) {
    // macOS also reports EPERM for a group that has only zombies, until launchd has reaped them.
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

interface ProcessStat {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** Distinguishes processes with the same pid. */
  readonly startTicks: number;
  readonly isZombie: boolean;
}

/** False outside Linux, and if /proc belongs to another PID namespace. */
function hasProc(): boolean {
  return statOf("self")?.pid === process.pid;
}

/** Returns no members without /proc. Synchronous, for `exit` listeners. */
function membersOf(group: number | undefined): ProcessStat[] {
  if (!hasProc()) return [];
  const stats = new Map<number, ProcessStat | undefined>();
  // A process may fork and exit between the listing and the read, so list again if one has exited.
  for (;;) {
    const pids = readdirSync("/proc")
      .map(Number)
      .filter((pid) => pid > 0 && !stats.has(pid));
    for (const pid of pids) stats.set(pid, statOf(pid));
    if (pids.every((pid) => stats.get(pid)?.isZombie === false)) break;
  }
  return [...stats.values()].filter((stat) => stat !== undefined).filter((stat) => stat.group === group);
}

function isStillRunning({ pid, group, startTicks }: ProcessStat): boolean {
  const now = statOf(pid);
  return now?.startTicks === startTicks && now.group === group && !now.isZombie;
}

/** See proc_pid_stat(5). */
function statOf(pid: number | "self"): ProcessStat | undefined {
  const text = readProc(pid, "stat");
  if (text === "") return undefined;
  // The program's name may contain spaces and parentheses.
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  return {
    pid: Number.parseInt(text, 10),
    parent: Number(fields[1]),
    group: Number(fields[2]),
    startTicks: Number(fields[19]),
    // The state is that of the main thread, which may exit before the other threads.
    isZombie: fields[0] === "Z" && Number(fields[17]) <= 1,
  };
}

/** Returns an empty string if the process has exited or the file is not readable. */
function readProc(pid: number | "self", name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, "latin1");
  } catch {
    return "";
  }
}
