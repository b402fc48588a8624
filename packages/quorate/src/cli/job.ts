import type { ChildProcess } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";

/** The processes of a command on POSIX: the child, and the descendants that have stayed in its scope. */
export interface Job {
  kill(signal: NodeJS.Signals): void;
  /** Whether a process of the job still runs. Zombies do not count. */
  isRunning(): boolean;
}

/** Where the processes of a job are. */
export type JobScope = {
  /** An entry of the child's environment, which identifies a descendant after its parent has exited. */
  readonly marker: string;
} & ({ readonly kind: "own-session" } | { readonly kind: "shared-group"; readonly group: number | undefined });

export interface ProcessId {
  readonly pid: number;
  /** Distinguishes processes with the same pid. Undefined without /proc. */
  readonly startTicks: number | undefined;
}

/** The first process of a job. */
export interface Child extends ProcessId {
  hasExited(): boolean;
  onceExited(listener: () => void): void;
}

const exitPollIntervalMs = 20;

/** The scope of a child that this process is about to start. */
export function scopeOf(hasOwnSession: boolean, marker: string): JobScope {
  return hasOwnSession
    ? { kind: "own-session", marker }
    : { kind: "shared-group", marker, group: statOf("self")?.group };
}

/** Describes a child that this process has just started. Returns undefined if the start has failed. */
export function ownChild(child: ChildProcess): Child | undefined {
  if (child.pid === undefined) return undefined;
  return {
    pid: child.pid,
    startTicks: hasProc() ? statOf(child.pid)?.startTicks : undefined,
    hasExited: () => child.exitCode !== null || child.signalCode !== null,
    onceExited: (listener) => void child.once("exit", listener),
  };
}

/** Describes the child of another process, whose exit can only be polled. */
export function observeChild({ pid, startTicks }: ProcessId): Child {
  const isRunning = (): boolean => {
    if (startTicks === undefined) return sendSignal(pid, 0);
    const now = statOf(pid);
    return now?.startTicks === startTicks && !now.isZombie;
  };
  let isGone = false;
  const hasExited = (): boolean => {
    isGone ||= !isRunning();
    return isGone;
  };
  const onceExited = (listener: () => void): void => {
    setTimeout(() => (hasExited() ? listener() : onceExited(listener)), exitPollIntervalMs);
  };
  return { pid, startTicks, hasExited, onceExited };
}

/** Finds a child that has just started by its marker. Returns undefined without /proc. */
export function findChild(scope: JobScope): ProcessId | undefined {
  const [oldest] = runningProcesses()
    .filter(({ pid }) => hasMarker(pid, scope.marker))
    .sort((a, b) => a.startTicks - b.startTicks);
  if (oldest === undefined || scope.kind === "shared-group") return oldest;
  // The child may have exited already, but its pid is the id of the session.
  return { pid: oldest.session, startTicks: statOf(oldest.session)?.startTicks ?? oldest.startTicks };
}

export function jobOf(child: Child, scope: JobScope): Job {
  return scope.kind === "own-session" ? jobInOwnSession(child) : jobInSharedGroup(child, scope.group, scope.marker);
}

/**
 * The job of a child that leads a session: every process of that session, because `timeout` and `set -m` start further
 * process groups. Without Linux's /proc, the job is only the child's group.
 */
function jobInOwnSession(child: Child): Job {
  let members: ProcessStat[] = [];
  // The session's id can be reused once it has no members.
  let hasEnded = false;
  const findMembers = (): void => {
    const leader = hasProc() ? statOf(child.pid) : undefined;
    hasEnded ||= leader !== undefined && child.hasExited() && leader.startTicks !== child.startTicks;
    members = hasEnded ? [] : runningProcesses().filter(({ session }) => session === child.pid);
    hasEnded ||= members.length === 0 && child.hasExited() && !sendSignal(-child.pid, 0);
  };
  const findGroups = (): number[] => {
    findMembers();
    return hasEnded ? [] : [...new Set([child.pid, ...members.map(({ group }) => group)])];
  };
  return {
    kill: (signal) => signalAll(() => findGroups().map((group) => -group), signal),
    isRunning() {
      if (!child.hasExited() || members.some(isStillRunning)) return true;
      findMembers();
      // In a container without an init process, zombies stay in the group forever.
      return hasProc() ? members.length > 0 : !hasEnded;
    },
  };
}

/**
 * The job of a child in the process group of `quorate`. That group may also contain the calling script and the rest
 * of a pipeline, which must not be signalled or awaited. Without Linux's /proc, the job is only the child.
 */
function jobInSharedGroup(child: Child, groupId: number | undefined, marker: string): Job {
  let members: ProcessStat[] = [];
  const findPids = (): number[] => {
    const group = runningProcesses().filter((stat) => stat.group === groupId);
    const marked = group.filter(({ pid }) => hasMarker(pid, marker));
    const pids = new Set([...members.filter(isStillRunning), ...marked].map(({ pid }) => pid));
    if (!child.hasExited()) pids.add(child.pid);
    for (const found of pids) for (const { pid, parent } of group) if (parent === found) pids.add(pid);
    members = group.filter(({ pid }) => pids.has(pid));
    return [...pids];
  };
  return {
    kill(signal) {
      if (signal === "SIGKILL" || signal === "SIGCONT" || child.hasExited()) return signalAll(findPids, signal);
      // The child may forward the signal, as npm does, and a second one can cut a worker's shutdown short.
      findPids();
      child.onceExited(() => signalAll(findPids, signal));
      sendSignal(child.pid, signal);
    },
    isRunning: () => !child.hasExited() || members.some(isStillRunning) || findPids().length > 0,
  };
}

function signalAll(findTargets: () => number[], signal: NodeJS.Signals): void {
  const signalled = new Set<number>();
  for (let targets = findTargets(); targets.length > 0; ) {
    for (const target of targets) {
      sendSignal(target, signal);
      signalled.add(target);
    }
    // A process may have forked since the listing. After any other signal, the new process may be a cleanup step.
    targets = signal === "SIGKILL" ? findTargets().filter((target) => !signalled.has(target)) : [];
  }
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
  readonly session: number;
  readonly startTicks: number;
  readonly isZombie: boolean;
}

/** False outside Linux, and if /proc belongs to another PID namespace. */
function hasProc(): boolean {
  return statOf("self")?.pid === process.pid;
}

/** Returns no processes without /proc. Synchronous, for `exit` listeners. */
function runningProcesses(): ProcessStat[] {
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
  return [...stats.values()].filter((stat) => stat !== undefined).filter(({ isZombie }) => !isZombie);
}

function hasMarker(pid: number, marker: string): boolean {
  return readProc(pid, "environ").split("\0").includes(marker);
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
    session: Number(fields[3]),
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
