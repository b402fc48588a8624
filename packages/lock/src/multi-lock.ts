import { type Client, InvalidArgumentError, type Lease, type Session } from "@quorate/core";
import {
  assertContendersFit,
  callOptionNames,
  checkOptions,
  type NodeLease,
  onAbort,
  onceAborted,
  validatePath,
} from "@quorate/core/internal";
import { type CallOptions, CompositeLease, retryAcrossSessions, type WaitQueue } from "@quorate/core/recipe";
import { Lock } from "./lock.ts";
import { type LineOptions, lineOptions, MutexLine } from "./mutex-line.ts";

/**
 * Several locks as one lease: its signal aborts as soon as one of them is lost, its transactions check every holder's znode. `fencingToken` is
 * the greatest of the locks'; it grows among the contenders that take the same locks.
 */
export interface MultiLease extends Lease {
  /** The token of each lock by its path, for resources that only one of the locks guards. */
  readonly fencingTokens: ReadonlyMap<string, bigint>;
}

/**
 * Several mutexes held together: all or none. This takes them one after the other in the order of their paths, whatever the order of the
 * arguments, so that no two of these wait for each other. It shares its locks with `Mutex` and also takes the options `admit` and `lockDelayMs`
 * of `Mutex`, which apply to each of the locks.
 */
export class MultiLock extends Lock<CallOptions, MultiLease> {
  /** The paths in the order in which the locks are taken. */
  readonly paths: readonly string[];
  readonly #locks: readonly MutexLine[];

  /** @throws InvalidArgumentError on no path, the same one twice, a bad path or option */
  constructor(client: Client, paths: readonly string[], options: LineOptions = {}) {
    const [first, ...others] = [...paths].sort();
    if (first === undefined) throw new InvalidArgumentError("no paths to lock", { op: "lock" });
    super(client, first, options, callOptionNames);
    checkOptions(options, lineOptions, { op: "new MultiLock", path: first });
    this.paths = [first, ...others];
    const { onSuspended } = this;
    this.#locks = this.paths.map((path, index) => {
      if (path === this.paths[index + 1]) throw new InvalidArgumentError("the same lock twice", { op: "lock", path });
      validatePath(path, "lock");
      return new MutexLine(client, path, { ...options, onSuspended });
    });
  }

  protected override get lines(): readonly WaitQueue[] {
    return this.#locks.map(({ line }) => line);
  }

  protected override take(_options: CallOptions, signal: AbortSignal | undefined): Promise<MultiLease> {
    return retryAcrossSessions(this.client, signal, (session) => this.#holdAll(session, signal, true));
  }

  protected override async tryTake(
    _options: CallOptions,
    signal: AbortSignal | undefined,
  ): Promise<MultiLease | undefined> {
    return this.#holdAll(await this.client.whenConnected({ signal }), signal, false);
  }

  /** @returns undefined if one of them is taken and `waits` is false, or if one was lost during the wait for another; none is held then */
  async #holdAll(session: Session, signal: AbortSignal | undefined, waits: boolean): Promise<MultiLease | undefined> {
    assertContendersFit(session, this.lines);
    const held: NodeLease[] = [];
    const ending = new AbortController();
    const offs = [onAbort(signal, () => ending.abort(signal?.reason))];
    const isLost = (): boolean => ending.signal.aborted && held.some((lease) => lease.signal.aborted);
    try {
      signal?.throwIfAborted();
      for (const lock of this.#locks) {
        const lease = isLost() ? undefined : await lock.hold(session, { signal: ending.signal, waits });
        if (lease === undefined) return await givenBack(held);
        held.push(lease);
        offs.push(onceAborted(lease.signal, () => ending.abort(lease.signal.reason)));
      }
      if (isLost()) return await givenBack(held);
    } catch (error) {
      const isEvicted = isLost() && !session.signal.aborted && signal?.aborted !== true;
      await givenBack(held);
      if (isEvicted) return undefined;
      throw error;
    } finally {
      for (const off of offs) off();
    }
    const fencingTokens = new Map(held.map(({ fencingToken }, index) => [this.paths[index] as string, fencingToken]));
    return Object.assign(new CompositeLease(session, held), { fencingTokens });
  }
}

/** Gives back the last lock first. Logs failures, because the caller must see the first error. */
async function givenBack(held: readonly NodeLease[]): Promise<undefined> {
  await Promise.all(held.toReversed().map((lease) => lease[Symbol.asyncDispose]()));
  return undefined;
}
