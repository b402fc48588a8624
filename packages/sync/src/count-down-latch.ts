import {
  type Acl,
  BadVersionError,
  type Client,
  ClosedError,
  NoAuthError,
  NodeExistsError,
  NoNodeError,
  readAcl,
  type Stat,
  systemRandom,
  type Znode,
} from "@quorate/core";
import {
  attemptWhenConnected,
  backOff,
  callOptionNames,
  catchNoAuth,
  checkClient,
  checkInteger,
  checkOptions,
  defineCallOptions,
  defineOptions,
  invalidArgument,
  isConnectionOrSessionLoss,
  isTransientAcrossSessions,
  joinPath,
  type OptionNames,
  quorumRead,
  requireCapability,
  retryIdempotent,
  validatePath,
  withCallerSignal,
} from "@quorate/core/internal";
import { type CallOptions, ignoreNoNode, withDeadline } from "@quorate/core/recipe";
import { CountMismatchError } from "./count-mismatch.ts";
import { rankOf } from "./latch/count-down-order.ts";
import { MarkerWatch, markerName, wasResetWhileOpen } from "./latch/missed-opening.ts";
import { awaitSessionExpiry } from "./session-expiry.ts";
import { SharedWait } from "./shared-wait.ts";
import { WriteAttempts } from "./write-attempts.ts";

export interface CountDownLatchOptions {
  /** The number of count-downs that open the latch, 1 to 10,000. All clients must pass the same number. */
  readonly count: number;
  /**
   * The ACL for the latch's znode, its missing parents and the count-downs. All clients need read permission on the
   * latch. Default: the client's ACL.
   */
  readonly acl?: readonly Acl[] | undefined;
}

const latchOptions: OptionNames<CountDownLatchOptions> = defineOptions({ count: true, acl: true });

export interface CountDownOptions extends CallOptions {
  /**
   * An idempotency key, such as a task's name. It must be a single path segment. Each id counts only once until the
   * latch is reset, whichever client sends it. Default: a new id for each call.
   */
  readonly id?: string;
}

const countDownOptions: OptionNames<CountDownOptions> = defineCallOptions({ id: true, signal: true, timeoutMs: true });

export interface CountDown {
  /**
   * The remaining count just after this call's own count-down, so only one of the first `count` ids gets 0. It can be
   * higher if the latch is reset or becomes unreadable during the call. If the id is `repeated`, the current count.
   */
  readonly count: number;
  /** Whether this id had already been counted, in which case this call changed nothing. */
  readonly repeated: boolean;
}

/** The latch's state in ZooKeeper. */
interface LatchState {
  /** The remaining count. */
  readonly count: number;
  /** Its `version` changes with every reset. */
  readonly stat: Stat;
}

/** The result of a count-down's write. */
interface Counted {
  /** The czxid of the count-down. Undefined if its id had already been counted. */
  readonly czxid: bigint | undefined;
  /** The latch's state before the first attempt that may have been applied. */
  readonly before: LatchState;
  /** The latch's stat, from a read that was pipelined with the write. Undefined if that read failed. */
  readonly after: Stat | undefined;
}

/** The state of the latch when a reset was sent. */
interface ResetAttempt {
  readonly stat: Stat;
  readonly children: readonly string[];
}

/**
 * Opens after a given number of count-downs, and stays open. The znode holds the count as decimal digits, and each
 * count-down is a persistent child named by its id. The first client to use the latch creates the znode.
 *
 * With a child for each count-down, the servers reject a duplicate id. If the latch were a number that clients
 * decrement, a client could not find out whether a count-down with a lost response was applied.
 *
 * The servers notify every waiting client of every count-down. With thousands of waiting processes, poll a counter
 * instead.
 *
 * @example
 * ```ts
 * const imports = new CountDownLatch(client, "/latches/imports", { count: 3 });
 * await imports.countDown({ id: "customers" });
 * await imports.wait();
 * ```
 */
export class CountDownLatch {
  /** The path of the latch. Its parents become containers if the servers support containers. */
  readonly path: string;
  readonly #client: Client;
  readonly #initial: number;
  readonly #acl: readonly Acl[] | undefined;
  readonly #opening = new SharedWait((callOptions) => this.#untilOpen(callOptions));

  /** @throws InvalidArgumentError on a bad path or option */
  constructor(client: Client, path: string, options: CountDownLatchOptions) {
    checkClient(client, { op: "new CountDownLatch", path });
    validatePath(path, "latch");
    checkOptions(options, latchOptions, { op: "new CountDownLatch", path });
    const { count, acl } = options;
    checkInteger("count", count, { min: 1, max: 10_000 }, { op: "sync", path });
    this.#client = client;
    this.path = path;
    this.#initial = count;
    this.#acl = acl;
  }

  /**
   * The remaining count, read after a quorum sync. Creates the latch if it does not exist.
   *
   * @throws CountMismatchError; TimeoutError, AbortedError; ConnectionLossError; ServerError; ClosedError
   */
  count(options: CallOptions = {}): Promise<number> {
    const context = { op: "count", path: this.path, options: callOptionNames, client: this.#client };
    return withDeadline(options, context, async (inner) => {
      return (await this.#newestState(inner)).count;
    });
  }

  /**
   * Counts down exactly once, even if responses are lost: it retries after transient errors and session expiry until a
   * server confirms the write. Counting down an open latch has no effect. After a timeout or an abort the call may
   * still have counted; pass an `id` to retry safely.
   *
   * The call that opens the latch returns a `count` of 0 and is not `repeated`. So does a surplus id after it.
   *
   * If the client abandons its session during the call, the request may still reach the servers for twice the session
   * timeout, so the call waits that long before it retries. If the call rejects or its process dies, the request can
   * still arrive late. It never counts after a `reset()`, because it checks the latch's version. The native driver
   * cannot make that check.
   *
   * @throws CountMismatchError; InvalidArgumentError; TimeoutError, AbortedError; ServerError; ClosedError;
   *   ConnectionLossError with `outcome: "unknown"` if a response was lost and the latch was reset in the meantime
   */
  async countDown(options: CountDownOptions = {}): Promise<CountDown> {
    const context = { op: "countDown", path: this.path, client: this.#client };
    checkOptions(options, countDownOptions, context);
    const { id = systemRandom.uuid() } = options;
    if (typeof id !== "string" || id === "" || id.includes("/")) {
      throw invalidArgument("id", 'a non-empty string without "/"', id, context);
    }
    if (id === markerName) throw invalidArgument("id", "a name that is not reserved", id, context);
    const child = joinPath(this.path, id);
    validatePath(child, "countDown");
    return withCallerSignal(options, context, (inner) =>
      WriteAttempts.track(async (attempts) => {
        // A lagging server may have the count from before a reset.
        const before = await this.#retry(inner, () => this.#newestState(inner));
        const counted = await this.#countOnce(child, before, attempts, inner);
        return { count: await this.#countAfter(id, counted, inner), repeated: counted.czxid === undefined };
      }),
    );
  }

  /**
   * Waits until the latch is open, and resolves immediately if it already is. Keeps waiting across transient errors and
   * session expiry, and always removes its watch. Creates the latch if it does not exist, or is deleted during the
   * wait. It also resolves if the latch opened during the wait and has been reset since.
   *
   * A waiter can miss an opening if the latch is reset several times while the waiter is disconnected.
   *
   * @throws CountMismatchError; TimeoutError, AbortedError; ServerError; ClosedError
   */
  async wait(options: CallOptions = {}): Promise<void> {
    const context = { op: "wait", path: this.path, options: callOptionNames, client: this.#client };
    await withCallerSignal(options, context, ({ signal }) => this.#opening.join(signal));
  }

  /**
   * Closes the latch again for all clients. One transaction deletes all count-downs and stores this instance's `count`,
   * which also resolves a count mismatch. A count-down that is in flight is counted either before or after the reset.
   * If the response to the reset is lost, the count-downs that followed it are kept.
   *
   * Thousands of count-downs under a long path can make the transaction too large.
   *
   * @throws UnsupportedError, before anything is sent, if the driver does not support transactions; TooLargeError; as
   *   `wait()`
   */
  async reset(options: CallOptions = {}): Promise<void> {
    const context = { op: "reset", path: this.path, options: callOptionNames, client: this.#client };
    requireCapability(this.#client, "transactions", context);
    await withDeadline(options, context, (inner) => WriteAttempts.track((attempts) => this.#reset(attempts, inner)));
  }

  /** Checks the latch now and after every watch event. Retries transient errors, across sessions. */
  async #untilOpen(inner: CallOptions): Promise<void> {
    // A lagging server could report an opening that was reset before this call.
    let seen = await this.#retry(inner, () => this.#newestState(inner));
    if (seen.count === 0) return;
    // One more check covers all events that arrive during a check.
    const watch = this.#client.watch(this.path, { mode: "children", signal: inner.signal, bufferSize: 1 });
    let hasSeenMarker = false;
    const marker = new MarkerWatch(this.path, () => {
      hasSeenMarker = true;
      void watch.close();
    });
    const hasOpened = async (): Promise<boolean> => {
      await attemptWhenConnected(this.#client, inner.signal, (session) => marker.arm(session));
      const latch = await this.#read(inner);
      if (hasSeenMarker || wasResetWhileOpen(seen.stat, latch.stat, this.#initial)) return true;
      const isNewer = latch.stat.czxid === seen.stat.czxid && latch.stat.version >= seen.stat.version;
      seen = isNewer ? this.#stateOf(latch) : await this.#newestState(inner);
      return seen.count === 0;
    };
    try {
      // A read before the watch is armed could miss a change.
      await watch.ready;
      if (await this.#retry(inner, hasOpened)) return;
      for await (const _ of watch) if (await this.#retry(inner, hasOpened)) return;
    } finally {
      marker.cancel();
      void watch.close();
    }
    if (hasSeenMarker) return;
    inner.signal?.throwIfAborted();
    throw new ClosedError("the client was closed", { path: this.path });
  }

  async #countOnce(child: string, initial: LatchState, attempts: WriteAttempts, inner: CallOptions): Promise<Counted> {
    const client = this.#client;
    const token = systemRandom.uuid();
    let before = initial;
    for (let failures = 0; ; ) {
      const { session } = client;
      const creating = attempts.send(() => this.#create(child, token, before, inner));
      // Pipelined, so that a slow caller still reads the latch before a waiter can reset it.
      const reading = client.exists(this.path, inner).catch(() => undefined);
      try {
        return { czxid: await creating, before, after: await reading };
      } catch (error) {
        const { lost } = attempts;
        if (error instanceof NoNodeError || error instanceof BadVersionError) {
          if (lost !== undefined) throw lost;
          before = await this.#retry(inner, () => this.#state(inner));
        } else if (error instanceof NodeExistsError) {
          const czxid = lost && (await this.#ownCzxid(child, token, lost, inner));
          return { czxid, before, after: await reading };
        } else if (isTransientAcrossSessions(error)) {
          await backOff(client, error, failures++, inner.signal);
          const now = await this.#sameLatch(before, lost, inner);
          if (lost === undefined) before = now;
          // The version check does not stop a late write in a recreated latch, and some drivers cannot send it. A
          // server has now responded, so it is known whether the lost attempt's session has ended.
          if (lost === error) {
            await awaitSessionExpiry(client, session, inner.signal);
            await this.#sameLatch(before, lost, inner);
          }
        } else throw error;
      }
    }
  }

  /** The remaining count just after a count-down. */
  async #countAfter(id: string, { czxid, before, after }: Counted, inner: CallOptions): Promise<number> {
    const isSameRound = after?.mzxid === before.stat.mzxid;
    if (czxid === undefined) return isSameRound ? this.#remaining(after.numChildren) : before.count;
    // `after` precedes a write that was retried, so it includes this count-down only if its pzxid says so.
    if (isSameRound && after.pzxid === czxid) return this.#remaining(after.numChildren);
    if (isSameRound && before.count <= 1) return 0;
    const ranking = () =>
      attemptWhenConnected(this.#client, inner.signal, (session) => rankOf(session, this.path, id, czxid));
    // NoAuthError would say that the call has not counted.
    const rank = await catchNoAuth(this.#retry(inner, ranking));
    return this.#remaining(typeof rank === "number" ? rank : before.stat.numChildren + 1);
  }

  #remaining(countDowns: number): number {
    return Math.max(0, this.#initial - countDowns);
  }

  #retry<T>({ signal }: CallOptions, request: () => Promise<T>): Promise<T> {
    return retryIdempotent(this.#client, request, signal);
  }

  /**
   * Reads the latch before a retry.
   *
   * @throws `lost` after a reset or a deletion: the lost attempt may have counted, so a retry could count once too
   *   often
   */
  async #sameLatch(before: LatchState, lost: Error | undefined, inner: CallOptions): Promise<LatchState> {
    const now = await this.#retry(inner, () => this.#newestState(inner));
    if (lost !== undefined && now.stat.mzxid !== before.stat.mzxid) throw lost;
    return now;
  }

  /**
   * If the driver supports transactions, a version check keeps a retry or a late write from counting after a reset.
   *
   * @returns the czxid of the count-down
   */
  async #create(child: string, token: string, before: LatchState, inner: CallOptions): Promise<bigint> {
    const client = this.#client;
    const acl = this.#acl;
    if (!client.capabilities.has("transactions")) {
      return (await client.create(child, token, { ...inner, acl })).stat.czxid;
    }
    const transaction = client.transaction().check(this.path, before.stat.version).create(child, token, { acl });
    transaction.skipCreationTime?.();
    const [, created] = await transaction.commit(inner);
    if (created?.op !== "create") throw new TypeError("operation 1 of the transaction must be a create");
    return created.stat.czxid;
  }

  #newestState(inner: CallOptions): Promise<LatchState> {
    return quorumRead(this.#client, this.path, inner, () => this.#state(inner));
  }

  /** The czxid of the count-down if it holds this token, which means that this call created it. */
  async #ownCzxid(child: string, token: string, lost: Error, inner: CallOptions): Promise<bigint | undefined> {
    const znode = await ignoreNoNode(catchNoAuth(this.#retry(inner, () => this.#client.get(child, inner))));
    // The latch was reset meanwhile.
    if (znode === undefined) throw lost;
    // A count-down that this client cannot read was created by another client.
    return znode !== "unreadable" && decodeText(znode.data) === token ? znode.stat.czxid : undefined;
  }

  async #reset(attempts: WriteAttempts, inner: CallOptions): Promise<void> {
    const client = this.#client;
    const marker = joinPath(this.path, markerName);
    let mayCreate = true;
    let lost: ResetAttempt | undefined;
    for (let failures = 0; ; ) {
      let attempt: ResetAttempt | undefined;
      try {
        const latch = await quorumRead(client, this.path, inner, () => this.#read(inner));
        // A second reset would remove the count-downs that followed the first.
        if (lost !== undefined && (await this.#isResetSince(lost, latch, inner))) return;
        const children = await client.children(this.path, inner);
        const { stat } = latch;
        const transaction = client.transaction().set(this.path, String(this.#initial), { version: stat.version });
        for (const name of children) transaction.delete(joinPath(this.path, name));
        const isOpen = children.length >= Number(decodeText(latch.data));
        // The servers notify only the waiters that may read the marker.
        if (isOpen && mayCreate) transaction.create(marker, null, { acl: readAcl }).delete(marker);
        attempt = { stat, children };
        await attempts.send(() => transaction.commit(inner));
        return;
      } catch (error) {
        if (error === attempts.lost) lost = attempt;
        if (isTransientAcrossSessions(error)) await backOff(client, error, failures++, inner.signal);
        else if (error instanceof NoAuthError && mayCreate) mayCreate = false;
        else if (!(error instanceof BadVersionError || error instanceof NoNodeError)) throw error;
      }
    }
  }

  /**
   * Whether the attempt took effect: the latch was reset to this count, and no count-down from before the attempt
   * remains.
   */
  async #isResetSince({ stat, children }: ResetAttempt, now: Znode, inner: CallOptions): Promise<boolean> {
    const isUnchanged = now.stat.czxid === stat.czxid && now.stat.version === stat.version;
    if (isUnchanged || decodeText(now.data) !== String(this.#initial)) return false;
    const found = await Promise.all(
      children.map((name) => catchNoAuth(this.#client.exists(joinPath(this.path, name), inner))),
    );
    return found.every((child) => child === undefined || (child !== "unreadable" && child.czxid > stat.pzxid));
  }

  async #state(inner: CallOptions): Promise<LatchState> {
    return this.#stateOf(await this.#read(inner));
  }

  /** @throws CountMismatchError */
  #stateOf({ data, stat }: Znode): LatchState {
    const text = decodeText(data);
    if (text !== String(this.#initial)) {
      const found = /^\d{1,5}$/.test(text) ? text : "data that is not a count";
      const message = `expected the latch ${this.path} to have count ${this.#initial}, got ${found}`;
      throw new CountMismatchError(message, { op: "latch", path: this.path });
    }
    return { count: this.#remaining(stat.numChildren), stat };
  }

  /** Reads the latch's znode, and creates it if it is missing. */
  async #read(inner: CallOptions): Promise<Znode> {
    const client = this.#client;
    for (;;) {
      const znode = await ignoreNoNode(client.get(this.path, inner));
      if (znode !== undefined) return znode;
      try {
        const options = { ...inner, parents: "container", acl: this.#acl } as const;
        await client.create(this.path, String(this.#initial), options);
      } catch (error) {
        if (!(error instanceof NodeExistsError || isConnectionOrSessionLoss(error))) throw error;
      }
    }
  }
}

function decodeText(data: Uint8Array | null): string {
  return Buffer.from(data ?? []).toString();
}
