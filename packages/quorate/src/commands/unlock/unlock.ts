import { hex } from "@quorate/core/internal";
import { type LockContender, revokeContender } from "@quorate/lock";
import { awaitWrite, type Connected, withProgress } from "../../cli/command.ts";
import { confirm } from "../../cli/confirm.ts";
import { CommandError, ExitStatus, UsageError } from "../../cli/exit-status.ts";
import type { Run } from "../../cli/run.ts";
import { safeLine } from "../../cli/safe-text.ts";
import { contenderJson, formatLocks, type HeldLock, namesOf } from "../locks/held-locks.ts";
import { deleteHolder, readLocks, waitForRelease } from "./holders.ts";

export interface UnlockOptions {
  readonly force?: true;
  readonly holder?: string;
  readonly timeout: number;
  readonly yes?: true;
}

/**
 * What happened to a holder. `gone`: its znode no longer existed after the question. `unconfirmed`: the request was
 * written, but the wait for the release failed.
 */
type Outcome = "released" | "requested" | "unconfirmed" | "deleted" | "gone";

export async function unlockHolders(run: Connected, path: string, options: UnlockOptions): Promise<number> {
  const { client, out, signal } = run;
  const lock = selectHolders(path, await readLocks(client, path, signal), options.holder);
  await showHolders(run, lock, options);
  const isForced = options.force === true;
  if (!isForced && lock.kind !== "mutex") {
    throw new UsageError(
      `${path} is a ${lock.kind === "semaphore" ? lock.kind : "read-write lock"}, whose holders do not receive release requests; stop them, or delete their znodes with --force (--holder selects one)`,
    );
  }
  if (options.yes !== true && !(await confirm(run, questionFor(lock, isForced)))) {
    throw new CommandError("not confirmed; nothing was changed", ExitStatus.no);
  }
  const results: { readonly holder: LockContender; readonly outcome: Outcome }[] = [];
  for (const holder of lock.holders) {
    const acting = isForced ? evict(run, holder) : askForRelease(run, holder, options.timeout);
    const outcome = await acting.catch((error: unknown) => {
      const done = results.map((one) => describeOutcome(path, one.holder, one.outcome));
      throw done.length === 0 ? error : withProgress(run, error, done.join("; "));
    });
    results.push({ holder, outcome });
    if (!out.isJson) out.line(describeOutcome(path, holder, outcome));
  }
  const holders = results.map(({ holder, outcome }) => ({ ...contenderJson(holder), outcome }));
  out.applied({ path, kind: lock.kind, holders }, () => {});
  if (results.every(({ outcome }) => outcome === "gone")) return ExitStatus.conflict;
  if (results.some(({ outcome }) => outcome === "unconfirmed")) {
    signal.throwIfAborted();
    return ExitStatus.unknown;
  }
  if (!results.some(({ outcome }) => outcome === "requested")) return ExitStatus.ok;
  if (!out.isJson) {
    out.note(
      "the holder may be finishing its work, or may ignore requests; raise --timeout, stop its process, or use --force",
    );
  }
  return ExitStatus.timeout;
}

/** The lock with only the holders to act on. @throws CommandError if there is none */
function selectHolders(path: string, locks: readonly HeldLock[], name: string | undefined): HeldLock {
  const isNamed = ({ id, host, sessionId, fencingToken }: LockContender): boolean =>
    name === undefined || [id, host, hex(sessionId), String(fencingToken)].includes(name);
  const lock = locks
    .map((one) => ({ ...one, holders: one.holders.filter(isNamed) }))
    .find(({ holders }) => holders.length > 0);
  if (lock !== undefined) return lock;
  const holders = locks.flatMap((one) => one.holders);
  const message =
    holders.length > 0
      ? `${path} is held by ${namesOf(holders)}, not by ${name}`
      : `${path} has no holder: it is free, or is not a lock; 'quorate locks' lists the locks below a path`;
  throw new CommandError(message, ExitStatus.no);
}

/** With --json, stdout is only for the result, so the person who is asked sees the holders on stderr. */
async function showHolders({ out }: Run, lock: HeldLock, { yes }: UnlockOptions): Promise<void> {
  const table = await formatLocks(lock.path, [{ ...lock, queue: [] }], out.colors);
  const text = lock.queue.length === 0 ? table : `${table}\n${lock.queue.length} waiting`;
  if (!out.isJson) out.line(text);
  else if (yes !== true && process.stdin.isTTY) out.prompt(`${text}\n`);
}

function questionFor({ path, holders }: HeldLock, isForced: boolean): string {
  if (!isForced) return `Ask ${namesOf(holders)} to release ${safeLine(path)}?`;
  const znodes = holders.length === 1 ? "znode" : "znodes";
  return `A holder that loses ${safeLine(path)} may still be working when the next one starts. Delete the ${znodes} of ${namesOf(holders)}?`;
}

async function askForRelease(
  { client, out, signal }: Connected,
  holder: LockContender,
  waitMs: number,
): Promise<Outcome> {
  const requesting = revokeContender(client, holder, { signal });
  if (!(await awaitWrite(requesting, "whether the release was requested"))) return "gone";
  const waiting = waitForRelease(client, holder, waitMs, signal);
  return out.progress("waiting for the release", waiting).then(
    (isReleased) => (isReleased ? "released" : "requested"),
    () => "unconfirmed",
  );
}

async function evict({ client, signal }: Connected, holder: LockContender): Promise<Outcome> {
  return (await awaitWrite(deleteHolder(client, holder, signal), "whether the znode was deleted")) ? "deleted" : "gone";
}

function describeOutcome(path: string, holder: LockContender, outcome: Outcome): string {
  const [name, lock] = [namesOf([holder]), safeLine(path)];
  return {
    released: `${name} released ${lock}`,
    requested: `requested a release, but ${name} still holds ${lock}`,
    unconfirmed: `requested a release, but could not check whether ${name} still holds ${lock}`,
    deleted: `deleted the znode of ${name}, which no longer holds ${lock}`,
    gone: `${name} no longer holds ${lock}; its successors were not affected`,
  }[outcome];
}
