import { type Acl, ErrorCode, type Stat } from "@quorate/protocol";
import type { CallOptions } from "../async/deadline.ts";
import type { Client } from "../client/client.ts";
import { ClosedError, ConnectionLossError, SessionExpiredError } from "../errors/client-errors.ts";
import { BadVersionError, ignoreNoNode, NodeExistsError, NoNodeError } from "../errors/server-errors.ts";
import { beforeLateWrite, type CallBounds, storedVersion } from "../operations/request-executor.ts";
import type { Znode } from "../operations/znode-types.ts";
import { systemRandom } from "../runtime/random.ts";
import { checkClient } from "./check-client.ts";
import { isFresh, isSameWrite, markFresh, readBase, ZnodeReplacedError } from "./write-base.ts";

export interface CompareAndSetOptions extends CallOptions {
  /** The ACL of a new znode. Default the client's. */
  readonly acl?: readonly Acl[] | undefined;
  /** The kind of missing parents: `true` for ordinary znodes. Default `"container"`. */
  readonly parents?: true | "container" | undefined;
  /** Whether the author of these bytes makes no difference: after a lost answer it is enough that the znode holds them. Default false. */
  readonly isIdempotent?: boolean | undefined;
  /** Whether the data does not depend on the base, so that it may replace the value of a recreated znode too. Default false. */
  readonly isUnconditional?: boolean | undefined;
  /** Writes the znode together with others. Default: the znode alone. */
  readonly transaction?: CompareAndSetTransaction | undefined;
  /** Called when no server can tell the fate of a write, with the error that is thrown otherwise. Returns whether to go on looking. Default: no. */
  readonly isAwaited?: ((lost: unknown) => boolean) | undefined;
}

/** One write of a znode and of others that belong to it. */
export interface CompareAndSetTransaction {
  /**
   * Writes over the version of the base. Called again if the write provably was not applied.
   *
   * @param callOptions pass them to the call that writes: they make it check the base again if the write is delayed by a reconnect
   */
  commit(data: Uint8Array, callOptions: CallOptions): Promise<Stat>;
  /** Asks the other znodes about a write whose answer was lost. After `unknown`, the znode itself has to tell. */
  fate(): Promise<WriteOutcome>;
}

/** `overtaken`: the write provably was not applied and never will be, as someone else wrote first. */
export type WriteResult = { readonly kind: "written"; readonly stat: Stat } | { readonly kind: "overtaken" };

/** The fate of a write whose answer was lost. `not-applied`: the znode is unchanged, and the write may be repeated. */
export type WriteOutcome = WriteResult | { readonly kind: "not-applied" } | { readonly kind: "unknown" };

/**
 * Writes over the state that the caller read, or creates the znode if there was none. It recovers from a lost response if the outcome can be proven.
 * The version lets only one write follow the base, so the write may be retried, in another session too; and if another write followed the base, this
 * one was never applied.
 *
 * The server compares only the version. So this first checks that the znode is still the one that was read, unless `readBase()`, `readNewest()` or
 * an earlier write returned the base in this tick. It checks again whenever the write is delayed or retried.
 *
 * @throws ConnectionLossError, SessionExpiredError with `outcome: "unknown"` if the znode does not show whether the write was applied;
 *   ZnodeReplacedError if the znode was recreated between the check and the write; the errors of `client.set()` and `client.create()`
 */
export async function compareAndSet(
  client: Client,
  path: string,
  base: Znode | undefined,
  data: Uint8Array,
  options: CompareAndSetOptions = {},
): Promise<WriteResult> {
  checkClient(client, { op: "writeOver", path });
  const { acl, parents = "container", isIdempotent = false, transaction, isAwaited = () => false } = options;
  const { signal, timeoutMs } = options;
  const callOptions = { signal, timeoutMs };
  const guarded = options.isUnconditional === true ? undefined : base;
  let isOutdated = false;
  const checkBase = async (): Promise<void> => {
    if (guarded === undefined) return;
    isOutdated = !isSameWrite(await currentStat(client, path, callOptions), guarded.stat);
    if (isOutdated) throw new BadVersionError(ErrorCode.BAD_VERSION, { op: "set", path });
  };
  const send = async (): Promise<Stat> => {
    const writing: CallBounds = { signal, timeoutMs, [beforeLateWrite]: checkBase };
    if (transaction !== undefined) return transaction.commit(data, writing);
    if (base !== undefined)
      return client.set(path, data, Object.assign(writing, { [storedVersion]: base.stat.version }));
    return (await client.create(path, data, { ...callOptions, parents, ...(acl && { acl }) })).stat;
  };
  const write = async (): Promise<Stat> => {
    if (guarded !== undefined && !isFresh(guarded)) await checkBase();
    const stat = await send();
    if (guarded !== undefined) assertFollows(stat, guarded.stat, path);
    markFresh(stat);
    return stat;
  };
  const look = async (): Promise<WriteOutcome> => {
    // A quorum sync is ordered after the lost write, which may still be under way.
    await client.sync(path, { ...callOptions, quorum: true });
    const told = await transaction?.fate();
    if (told !== undefined && told.kind !== "unknown") return told;
    return fateIn(await ignoreNoNode(client.get(path, callOptions)), base, data, isIdempotent);
  };
  for (let lost: unknown; ; ) {
    try {
      return { kind: "written", stat: await write() };
    } catch (error) {
      if (isUnknown(error)) lost ??= error;
      else if (lost === undefined && isConflict(error)) return { kind: "overtaken" };
      else if (lost === undefined || !(isConflict(error) || isServerUnavailable(error))) throw lost ?? error;
    }
    let fate: WriteOutcome | undefined;
    while (fate === undefined) {
      fate = await look().catch((error: unknown) => {
        if (isServerUnavailable(asNotApplied(error)) && isAwaited(lost)) return undefined;
        throw lost;
      });
    }
    if (fate.kind === "unknown") throw lost;
    if (fate.kind !== "not-applied") return fate;
    // The transaction sees the version of the base, but it is the result of another write: the data was restored.
    if (isOutdated) throw lost;
  }
}

/** The sync leaves together with the read. It keeps a lagging server from showing a znode that was deleted. */
async function currentStat(client: Client, path: string, callOptions: CallOptions): Promise<Stat | undefined> {
  try {
    return (await Promise.all([client.sync(path, callOptions), client.exists(path, callOptions)]))[1];
  } catch (error) {
    throw asNotApplied(error);
  }
}

/** @throws ZnodeReplacedError */
function assertFollows(written: Stat, base: Stat, path: string): void {
  // A transaction may not know the czxid. Version -1 comes after 2^32 - 1 writes, and matches any version.
  const isOtherZnode = written.czxid > 0n && written.czxid !== base.czxid;
  if (!isOtherZnode && (base.version !== -1 || written.version === 0)) return;
  const message = `set ${path}: the znode was replaced while the write was in flight, and the write has overwritten its value`;
  throw new ZnodeReplacedError(message, { op: "set", path });
}

/** The fate of a write of `data` over `base`, judged by the znode's current state. */
function fateIn(
  found: Znode | undefined,
  base: Znode | undefined,
  data: Uint8Array,
  isIdempotent: boolean,
): WriteOutcome {
  if (isSameWrite(found?.stat, base?.stat)) return { kind: "not-applied" };
  if (found === undefined) return { kind: "unknown" };
  const isSame = isStoredIn(found, data);
  if (isSame && isIdempotent) return { kind: "written", stat: found.stat };
  // Only one write could follow the base. Other bytes mean that it was someone else's; the same bytes may come from either.
  const isNext =
    base === undefined
      ? found.stat.version === 0
      : found.stat.czxid === base.stat.czxid && found.stat.version === ((base.stat.version + 1) | 0);
  return isNext && !isSame ? { kind: "overtaken" } : { kind: "unknown" };
}

/** Whether the znode holds these bytes. */
export function isStoredIn(node: Znode | undefined, data: Uint8Array): boolean {
  return node !== undefined && Buffer.compare(node.data ?? new Uint8Array(), data) === 0;
}

/** Whether the server refused a write because someone else wrote first. */
export function isConflict(error: unknown): boolean {
  return error instanceof BadVersionError || error instanceof NodeExistsError || error instanceof NoNodeError;
}

/** Whether the fate of a write is unknown. */
function isUnknown(error: unknown): boolean {
  return isConnectionOrSessionLoss(error) && error.outcome === "unknown";
}

/** Whether nothing was done for want of a server: there may be one later. */
export function isServerUnavailable(error: unknown): boolean {
  return isConnectionOrSessionLoss(error) && error.outcome === "not-applied";
}

/** Whether the connection or the session was lost: the next one may do better. */
export function isConnectionOrSessionLoss(error: unknown): error is ConnectionLossError | SessionExpiredError {
  return error instanceof ConnectionLossError || error instanceof SessionExpiredError;
}

/** The error of a call that has changed nothing, even if its answer was lost: a read that failed, or a write that was never sent. */
export function asNotApplied(error: unknown): unknown {
  const Loss = [ConnectionLossError, ClosedError].find((type) => error instanceof type);
  if (Loss === undefined) return error;
  const { message, op, path, outcome } = error as ConnectionLossError | ClosedError;
  return outcome === "not-applied" ? error : new Loss(message, { op, path, cause: error, outcome: "not-applied" });
}

/**
 * The newest data at the time of this call. It takes two round trips: if both requests left together, a reconnect could bring the read to a server
 * that lags.
 */
export async function readNewest(
  client: Pick<Client, "get" | "sync">,
  path: string,
  callOptions: CallOptions,
): Promise<Znode | undefined> {
  // A deposed leader answers a plain sync until it learns of its successor.
  await client.sync(path, { signal: callOptions.signal, timeoutMs: callOptions.timeoutMs, quorum: true });
  return readBase(client, path, callOptions);
}

/** Milliseconds. The longer one is for dozens of callers that meet: failed attempts cost the servers as much as others. */
const shortestMs = 2;
const longestMs = 4_000;

/**
 * How long to wait after so many failures in a row, milliseconds: a random part of a time that doubles each time, so that callers that met once do
 * not meet again.
 */
export function conflictBackoffMs(failures: number): number {
  return Math.min(longestMs, shortestMs * 2 ** failures) * systemRandom.float();
}
