import {
  type Acl,
  BadVersionError,
  type Client,
  ClosedError,
  ConnectionLossError,
  InvalidArgumentError,
  NodeExistsError,
  NoNodeError,
  type Stat,
  systemRandom,
  type WatchMode,
  type Znode,
} from "@quorate/core";
import {
  callOptionNames,
  catchNoAuth,
  checkClient,
  checkOptions,
  defineCallOptions,
  defineOptions,
  isConnectionOrSessionLoss,
  joinPath,
  type OptionNames,
  requireCapability,
  validatePath,
  withCallerSignal,
} from "@quorate/core/internal";
import { type CallOptions, withDeadline } from "@quorate/core/recipe";
import { CountMismatchError, checkCount } from "./counts.ts";
import { outlast } from "./outlast.ts";
import { SharedWait } from "./shared-wait.ts";

export interface CountDownLatchOptions {
  /** The number of count-downs that open the latch, 1 to 10 000. All parties must give the same number. */
  readonly count: number;
  /** The ACL of the latch's znode, and of missing parents. All parties must be allowed to read the latch. Default the client's. */
  readonly acl?: readonly Acl[] | undefined;
}

const latchOptions: OptionNames<CountDownLatchOptions> = defineOptions({ count: true, acl: true });

export interface CountDownOptions extends CallOptions {
  /**
   * The name of the counted thing, such as a task: one component of a path. The same id counts only once until the latch is reset, whichever
   * party repeats it and whenever. Default a new one each time.
   */
  readonly id?: string;
}

const countDownOptions: OptionNames<CountDownOptions> = defineCallOptions({ id: true, signal: true, timeoutMs: true });

export interface CountDown {
  /** The number of missing count-downs, right after this one. 0: the latch is open. */
  readonly count: number;
  /** Whether this id had been counted before. If so, this call changed nothing. */
  readonly repeated: boolean;
}

/** The latch's state at the servers. */
interface LatchState {
  /** The number of missing count-downs. */
  readonly count: number;
  /** Changes with every reset. */
  readonly version: number;
  readonly czxid: bigint;
}

/** The state of the latch when a reset was sent. */
interface ResetAttempt {
  readonly stat: Stat;
  readonly children: readonly string[];
}

/**
 * Opens after a number of count-downs, and stays open. The znode holds the count as decimal digits; each count-down is a persistent child, named
 * by its id. The first party makes the znode.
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
    checkCount(count, "count", path, 10_000);
    this.#client = client;
    this.path = path;
    this.#initial = count;
    this.#acl = acl;
  }

  /**
   * The number of missing count-downs, by the newest state that the servers know. Makes the latch if there is none.
   *
   * @throws CountMismatchError; TimeoutError, AbortedError by the bounds; ConnectionLossError; ServerError; ClosedError
   */
  count(callOptions: CallOptions = {}): Promise<number> {
    return withDeadline(callOptions, { op: "count", path: this.path, options: callOptionNames }, async (inner) => {
      return (await this.#newestState(inner)).count;
    });
  }

  /**
   * Counts down by one, exactly once even if answers are lost: it repeats over connection loss and lost sessions until a server confirms it.
   * More count-downs than the count change nothing. If it rejects by its bounds, it may have been counted; with an `id` it can be repeated.
   *
   * @throws CountMismatchError; InvalidArgumentError; TimeoutError, AbortedError by the bounds; ServerError; ClosedError; ConnectionLossError
   *   (`outcome: "unknown"`) if the latch was reset while an answer was missing
   */
  async countDown(options: CountDownOptions = {}): Promise<CountDown> {
    const context = { op: "countDown", path: this.path };
    checkOptions(options, countDownOptions, context);
    const { id = systemRandom.uuid() } = options;
    if (typeof id !== "string" || id === "" || id.includes("/")) {
      throw new InvalidArgumentError(`id ${JSON.stringify(id)} is not one component of a path`, context);
    }
    const child = joinPath(this.path, id);
    validatePath(child, "countDown");
    return withCallerSignal(options, context, async (inner) => {
      const repeated = await this.#countOnce(child, inner);
      return { count: (await inAnySession(() => this.#state(inner))).count, repeated };
    });
  }

  /**
   * Resolves when the latch is open, at once if it is open now. Goes on over connection loss and lost sessions, and leaves no watch at the
   * servers, however it ends. Makes the latch if there is none, and again if somebody deletes it meanwhile.
   *
   * @throws CountMismatchError; TimeoutError, AbortedError by the bounds; ServerError; ClosedError
   */
  async wait(callOptions: CallOptions = {}): Promise<void> {
    await withCallerSignal(callOptions, { op: "wait", path: this.path, options: callOptionNames }, ({ signal }) =>
      this.#opening.join(signal),
    );
  }

  /**
   * Closes the latch again for all parties. One transaction removes all count-downs and sets the count of this object. This also ends a
   * disagreement about the count. A count-down that is under way counts before or after.
   *
   * @throws UnsupportedError, before anything is sent, if the driver has no transactions; TooLargeError; as `wait()`
   */
  async reset(callOptions: CallOptions = {}): Promise<void> {
    const context = { op: "reset", path: this.path, options: callOptionNames };
    requireCapability(this.#client, "transactions", context);
    await withDeadline(callOptions, context, (inner) => this.#reset(inner));
  }

  #untilOpen(inner: CallOptions): Promise<boolean> {
    return untilSeen(this.#client, { path: this.path, mode: "children", signal: inner.signal }, async () => {
      if ((await this.#state(inner)).count > 0) return undefined;
      // The connected server may not know of a reset.
      return (await this.#newestState(inner)).count === 0 || undefined;
    });
  }

  /** @returns whether it had been counted before */
  async #countOnce(child: string, inner: CallOptions): Promise<boolean> {
    const client = this.#client;
    const token = systemRandom.uuid();
    let before = await inAnySession(() => this.#state(inner));
    let lost: Error | undefined;
    for (;;) {
      const { session } = client;
      try {
        if (lost === undefined) await client.create(child, token, inner);
        else await this.#createAgain(child, token, before, inner);
        return false;
      } catch (error) {
        if (lost !== undefined && (error instanceof NoNodeError || error instanceof BadVersionError)) throw lost;
        if (error instanceof NoNodeError) {
          before = await inAnySession(() => this.#state(inner));
        } else if (error instanceof NodeExistsError) {
          if (lost === undefined) return true;
          return !(await this.#holds(child, token, lost, inner));
        } else if (isConnectionOrSessionLoss(error)) {
          if (error.outcome === "unknown") lost ??= error;
          await this.#assertSameLatch(before, lost, inner);
          // No version guards the first attempt. A server has responded now, so it is known whether that attempt's session has ended.
          if (lost === error) {
            await outlast(client, session, inner.signal);
            await this.#assertSameLatch(before, lost, inner);
          }
        } else throw error;
      }
    }
  }

  /** After a reset or a deletion, the lost attempt may or may not have counted. A retry could count once too often. */
  async #assertSameLatch(before: LatchState, lost: Error | undefined, inner: CallOptions): Promise<void> {
    const now = await inAnySession(() => this.#newestState(inner));
    if (lost !== undefined && (now.version !== before.version || now.czxid !== before.czxid)) throw lost;
  }

  /** The latch may have been reset since the last look. If the driver has transactions, this counts only in the latch as it was. */
  async #createAgain(child: string, token: string, { version }: LatchState, inner: CallOptions): Promise<void> {
    const client = this.#client;
    if (!client.capabilities.has("transactions")) await client.create(child, token, inner);
    else await client.transaction().check(this.path, version).create(child, token).commit(inner);
  }

  async #newestState(inner: CallOptions): Promise<LatchState> {
    await this.#client.sync(this.path, { ...inner, quorum: true });
    return await this.#state(inner);
  }

  /** Whether this token made the count-down. */
  async #holds(child: string, token: string, lost: Error, inner: CallOptions): Promise<boolean> {
    try {
      // A count-down that may not be read is not ours.
      const znode = await catchNoAuth(inAnySession(() => this.#client.get(child, inner)));
      return znode !== "unreadable" && textIn(znode.data) === token;
    } catch (error) {
      // The latch was reset meanwhile.
      throw error instanceof NoNodeError ? lost : error;
    }
  }

  async #reset(inner: CallOptions): Promise<void> {
    const client = this.#client;
    let lost: ResetAttempt | undefined;
    for (;;) {
      let attempt: ResetAttempt | undefined;
      try {
        await client.sync(this.path, { ...inner, quorum: true });
        const latch = await this.#read(inner);
        // A second reset would remove the count-downs that followed the first.
        if (lost !== undefined && (await this.#isResetSince(lost, latch, inner))) return;
        const children = await client.children(this.path, inner);
        const { stat } = latch;
        const transaction = client.transaction().set(this.path, String(this.#initial), { version: stat.version });
        for (const name of children) transaction.delete(joinPath(this.path, name));
        attempt = { stat, children };
        await transaction.commit(inner);
        return;
      } catch (error) {
        if (isConnectionOrSessionLoss(error)) lost ??= error.outcome === "unknown" ? attempt : undefined;
        else if (!(error instanceof BadVersionError || error instanceof NoNodeError)) throw error;
      }
    }
  }

  /** Whether the attempt has had its effect: the latch was reset to this count, and no count-down from before the attempt is left. */
  async #isResetSince({ stat, children }: ResetAttempt, now: Znode, inner: CallOptions): Promise<boolean> {
    const isUnchanged = now.stat.czxid === stat.czxid && now.stat.version === stat.version;
    if (isUnchanged || textIn(now.data) !== String(this.#initial)) return false;
    const found = await Promise.all(
      children.map((name) => catchNoAuth(this.#client.exists(joinPath(this.path, name), inner))),
    );
    return found.every((child) => child === undefined || (child !== "unreadable" && child.czxid > stat.pzxid));
  }

  /** @throws CountMismatchError */
  async #state(inner: CallOptions): Promise<LatchState> {
    const { data, stat } = await this.#read(inner);
    const text = textIn(data);
    if (text !== String(this.#initial)) {
      const found = /^\d{1,5}$/.test(text) ? `another count, ${text}` : "no count";
      const message = `the latch ${this.path} has ${found}, not ${this.#initial}`;
      throw new CountMismatchError(message, { op: "latch", path: this.path });
    }
    const { version, czxid, numChildren } = stat;
    return { count: Math.max(0, this.#initial - numChildren), version, czxid };
  }

  /** The latch's znode, made if it is missing. */
  async #read(inner: CallOptions): Promise<Znode> {
    const client = this.#client;
    for (;;) {
      try {
        return await client.get(this.path, inner);
      } catch (error) {
        if (!(error instanceof NoNodeError)) throw error;
      }
      try {
        const options = { ...inner, parents: "container", acl: this.#acl } as const;
        await client.create(this.path, String(this.#initial), options);
      } catch (error) {
        if (!(error instanceof NodeExistsError || isConnectionOrSessionLoss(error))) throw error;
      }
    }
  }
}

function textIn(data: Uint8Array | null): string {
  return Buffer.from(data ?? []).toString();
}

/** Repeats a request that is safe to repeat, in the next session too. */
async function inAnySession<T>(ask: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await ask();
    } catch (error) {
      if (!isConnectionOrSessionLoss(error)) throw error;
    }
  }
}

/**
 * Looks now, and again after every event, until there is a result. Goes on over connection loss and lost sessions. Removes its watch from the
 * servers afterwards.
 *
 * @throws errors of the look; the signal's reason; ClosedError
 */
async function untilSeen<T>(
  client: Client,
  { path, mode, signal }: { readonly path: string; readonly mode: WatchMode; readonly signal: AbortSignal | undefined },
  look: () => Promise<T | undefined>,
): Promise<T> {
  // All events that come during a look need only one more look.
  const watch = client.watch(path, { mode, signal, bufferSize: 1 });
  const lookOverLoss = async (): Promise<T | undefined> => {
    try {
      return await look();
    } catch (error) {
      // The watch reports the gap when there is a connection again.
      if (error instanceof ConnectionLossError) return undefined;
      throw error;
    }
  };
  try {
    // A read before the watch is armed could miss a change.
    await watch.ready;
    const seen = await lookOverLoss();
    if (seen !== undefined) return seen;
    for await (const _ of watch) {
      const now = await lookOverLoss();
      if (now !== undefined) return now;
    }
  } finally {
    void watch.close();
  }
  signal?.throwIfAborted();
  throw new ClosedError("the client was closed", { path });
}
