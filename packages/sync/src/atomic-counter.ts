import { deprecate } from "node:util";
import { type Acl, type Client, InvalidArgumentError, QuorateError, type Znode } from "@quorate/core";
import {
  asNotApplied,
  callOptionNames,
  checkClient,
  checkOptions,
  conflictBackoffMs,
  defineOptions,
  isFresh,
  isServerUnavailable,
  type OptionNames,
  onAbort,
  pause,
  readBase,
  validatePath,
  withCallerSignal,
} from "@quorate/core/internal";
import { type CallOptions, compareAndSet, readNewest, withDeadline } from "@quorate/core/recipe";

export interface CounterOptions {
  /** The number while the znode is missing or empty. Default 0n. */
  readonly initial?: bigint | number | undefined;
  /** The layout of the stored number: `"int64"`, `"int32"` or `"text"`. All users of the counter must choose the same. Default `"int64"`. */
  readonly layout?: CounterLayout | undefined;
  /** Retired, without effect: contenders wait for a random time that grows with each attempt. */
  readonly promoteAfter?: number | undefined;
  /** Retired, as `promoteAfter`. */
  readonly lockPath?: string | undefined;
  /** The ACL of a znode that this counter makes. Default the client's. */
  readonly acl?: readonly Acl[] | undefined;
}

const counterOptions: OptionNames<CounterOptions> = defineOptions({
  initial: true,
  layout: true,
  promoteAfter: true,
  lockPath: true,
  acl: true,
});

/** Node.js prints this warning once per process. */
const warnOfTurns = deprecate(
  () => {},
  "AtomicCounter: promoteAfter and lockPath have no effect any more, remove them. Contenders no longer take turns by a lock.",
  "QUORATE_COUNTER_TURNS",
);

export interface CompareAndSetResult extends CounterChange {
  /** Whether the number was the expected one, and was replaced. */
  readonly swapped: boolean;
}

/**
 * A whole number that many processes change, one at a time. Each change is written only over the version that was read. A process that comes too
 * late tries again after a random time, which grows with each attempt. Requests to one object at the same time share one write: keep the object.
 *
 * A lost answer neither loses nor doubles a change. If the znode does not show whether the change was applied, the call rejects with
 * ConnectionLossError or SessionExpiredError and `outcome: "unknown"`. If the znode is recreated with the same version while a write is in flight,
 * the changes of that write reject with ZnodeReplacedError.
 */
export class AtomicCounter {
  readonly path: string;
  readonly #client: Client;
  readonly #layout: NumberLayout;
  readonly #initial: bigint;
  readonly #combiner: Combiner;

  /** @throws InvalidArgumentError on a bad path or option */
  constructor(client: Client, path: string, options: CounterOptions = {}) {
    checkClient(client, { op: "new AtomicCounter", path });
    const context = { op: "counter", path };
    validatePath(path, context.op);
    checkOptions(options, counterOptions, { op: "new AtomicCounter", path });
    const { initial = 0n, layout = "int64", acl } = options;
    if (options.promoteAfter !== undefined || options.lockPath !== undefined) warnOfTurns();
    if (!isCounterLayout(layout)) {
      throw new InvalidArgumentError(`layout ${String(layout)} is none of int64, int32, text`, context);
    }
    this.path = path;
    this.#client = client;
    this.#layout = new NumberLayout(layout);
    this.#initial = this.#number("initial", initial, context.op);
    this.#combiner = new Combiner({
      client,
      path,
      acl,
      layout: this.#layout,
      initial: this.#initial,
    });
  }

  /**
   * The number at the time of the call, whichever server is connected. Two round trips; the servers treat the first as a write.
   *
   * @throws CounterDataError; NoAuthError; ConnectionLossError, TimeoutError, AbortedError, ClosedError
   */
  get(callOptions: CallOptions = {}): Promise<bigint> {
    const context = { op: "get", path: this.path, options: callOptionNames };
    return withDeadline(callOptions, { ...context, outcome: () => "not-applied" }, async (inner) => {
      const { data } = (await readNewest(this.#client, this.path, inner)) ?? { data: null };
      return data === null || data.length === 0 ? this.#initial : this.#layout.decode(data, context);
    });
  }

  /** Adds 1. @throws as `add()` */
  increment(callOptions: CallOptions = {}): Promise<CounterChange> {
    return this.#add("increment", 1n, callOptions);
  }

  /** Subtracts 1. @throws as `add()` */
  decrement(callOptions: CallOptions = {}): Promise<CounterChange> {
    return this.#add("decrement", -1n, callOptions);
  }

  /**
   * Adds a number. Makes the znode and its parents if they are missing.
   *
   * @param amount a whole number; a `number` has to be a safe integer
   * @throws CounterOverflowError, nothing is written then; CounterDataError if the znode holds something else; InvalidArgumentError;
   *   TimeoutError, AbortedError by the bounds; ConnectionLossError, SessionExpiredError; NoAuthError; ClosedError
   */
  async add(amount: bigint | number, callOptions: CallOptions = {}): Promise<CounterChange> {
    return this.#add("add", this.#number("amount", amount, "add"), callOptions);
  }

  /** @throws as `add()` */
  async subtract(amount: bigint | number, callOptions: CallOptions = {}): Promise<CounterChange> {
    return this.#add("subtract", -this.#number("amount", amount, "subtract"), callOptions);
  }

  /**
   * Replaces the number, whatever it is. Prefer `compareAndSet()` if the new number depends on the old one. Makes the znode if it is missing.
   *
   * @throws as `add()`
   */
  async set(value: bigint | number, callOptions: CallOptions = {}): Promise<CounterChange> {
    const next = this.#number("value", value, "set");
    return this.#combiner.change("set", () => next, callOptions, true);
  }

  /**
   * Replaces the number only if it is the expected one.
   *
   * @returns if `swapped` is false, the actual number as `before` and `after`
   * @throws as `add()`
   */
  async compareAndSet(
    expected: bigint | number,
    next: bigint | number,
    callOptions: CallOptions = {},
  ): Promise<CompareAndSetResult> {
    const wanted = this.#number("expected", expected, "compareAndSet");
    const value = this.#number("next", next, "compareAndSet");
    const change = await this.#combiner.change(
      "compareAndSet",
      (before) => (before === wanted ? value : before),
      callOptions,
    );
    return { ...change, swapped: change.before === wanted };
  }

  #add(op: string, amount: bigint, callOptions: CallOptions): Promise<CounterChange> {
    const context = { op, path: this.path };
    return this.#combiner.change(op, (before) => this.#layout.checked(before + amount, context), callOptions);
  }

  /** @throws InvalidArgumentError */
  #number(name: string, value: bigint | number, op: string): bigint {
    const isWhole = typeof value === "bigint" || Number.isSafeInteger(value);
    const number = isWhole ? BigInt(value) : undefined;
    if (number !== undefined && this.#layout.fits(number)) return number;
    const message = `${name} ${typeof value === "string" ? JSON.stringify(value) : String(value)} is no whole number of ${this.#layout.bits} bits`;
    throw new InvalidArgumentError(message, { op, path: this.path });
  }
}

/** The numbers before and after a change. */
export interface CounterChange {
  readonly before: bigint;
  readonly after: bigint;
  /** The version of the znode after the write that carried the change; several changes may share one. -1 while there is no znode. */
  readonly version: number;
  /** The zxid of that write; 0n while there is no znode. */
  readonly mzxid: bigint;
}

/** A change that waits to be written. */
export interface PendingChange {
  readonly op: string;
  readonly bounds: CallOptions;
  /** Computes the number after the change; throws if there can be none. */
  readonly step: (before: bigint) => bigint;
  /** Whether to make a missing znode even if the number stays the same. */
  readonly creates: boolean;
  readonly resolve: (change: CounterChange) => void;
  readonly reject: (error: unknown) => void;
  /** Whether it is part of a request that may be on its way. */
  isSent: boolean;
  /** Whether its caller knows the result. */
  isTold: boolean;
}

export type Conclusion = { readonly before: bigint; readonly after: bigint } | { readonly error: unknown };

/** The results of a batch of changes, one after the other, and the number after them. */
export interface Plan {
  readonly after: bigint;
  readonly conclusions: readonly Conclusion[];
  /** Whether any of the changes must be written. If none is, the result depends only on the number that was read. */
  readonly writes: boolean;
}

/** @param isMade whether a znode holds the number already */
function planOf(changes: readonly Pick<PendingChange, "step" | "creates">[], number: bigint, isMade: boolean): Plan {
  let before = number;
  let writes = false;
  const conclusions = changes.map(({ step, creates }): Conclusion => {
    try {
      const after = step(before);
      writes ||= after !== before || (creates && !isMade);
      const conclusion = { before, after };
      before = after;
      return conclusion;
    } catch (error) {
      return { error };
    }
  });
  return { after: before, conclusions, writes };
}

interface CombinerOptions {
  readonly client: Client;
  readonly path: string;
  readonly acl: readonly Acl[] | undefined;
  readonly layout: NumberLayout;
  /** The number while the znode is missing or empty. */
  readonly initial: bigint;
}

/** Changes that wait at the same time share one write, and each gets its own result. Only one write is under way at a time. */
export class Combiner {
  readonly #options: CombinerOptions;
  /** The changes that are not part of the write in flight, in the order of their calls. */
  #waiting = new Set<PendingChange>();
  #isServing = false;
  /** Aborts when no change waits any more. */
  #served = new AbortController();
  /** The last state that was read or written. The next write needs no read if it follows in the same tick. */
  #known: Znode | undefined;

  constructor(options: CombinerOptions) {
    this.#options = options;
  }

  change(op: string, step: PendingChange["step"], callOptions: CallOptions, creates = false): Promise<CounterChange> {
    let pending: PendingChange | undefined;
    const { path } = this.#options;
    const outcome = (): "unknown" | "not-applied" => (pending?.isSent === true ? "unknown" : "not-applied");
    return withCallerSignal(
      callOptions,
      { op, path, options: callOptionNames, outcome },
      (inner) =>
        new Promise<CounterChange>((resolve, reject) => {
          const unfollow = onAbort(inner.signal, () => this.#leave(waiting));
          const waiting: PendingChange = {
            op,
            bounds: inner,
            step,
            creates,
            resolve: (change) => {
              waiting.isTold = true;
              unfollow();
              resolve(change);
            },
            reject: (error) => {
              waiting.isTold = true;
              unfollow();
              reject(error);
            },
            isSent: false,
            isTold: false,
          };
          pending = waiting;
          this.#waiting.add(waiting);
          void this.#serve();
        }),
    );
  }

  #leave(pending: PendingChange): void {
    this.#waiting.delete(pending);
    if (this.#waiting.size === 0) this.#served.abort();
  }

  async #serve(): Promise<void> {
    if (this.#isServing) return;
    this.#isServing = true;
    // Changes of the same tick share one write.
    await Promise.resolve();
    for (let overtaken = 0; this.#hasWork(); ) {
      if (await this.#attempt()) overtaken = 0;
      else await pause(conflictBackoffMs(overtaken++), this.#served.signal);
    }
    this.#isServing = false;
  }

  #hasWork(): boolean {
    if (this.#waiting.size > 0 && this.#served.signal.aborted) this.#served = new AbortController();
    return this.#waiting.size > 0;
  }

  #takeWaiting(): readonly PendingChange[] {
    const batch = [...this.#waiting].filter((pending) => !isGone(pending));
    this.#waiting.clear();
    return batch;
  }

  /** Puts changes that were not applied before all later ones. */
  #requeue(batch: readonly PendingChange[]): void {
    for (const pending of batch) pending.isSent = false;
    this.#waiting = new Set([...batch.filter((pending) => !isGone(pending)), ...this.#waiting]);
  }

  /** @returns false if somebody else wrote first */
  async #attempt(): Promise<boolean> {
    const base = await this.#base();
    if (base === undefined) return true;
    const batch = this.#takeWaiting();
    if (batch.length === 0) return true;
    try {
      return await this.#write(batch, base.node);
    } catch (error) {
      this.#known = undefined;
      this.#fail(batch, error);
      return true;
    }
  }

  /** Changes with a time limit of their own go on waiting for a server. */
  #fail(batch: readonly PendingChange[], error: unknown): void {
    const stay = isServerUnavailable(error) ? batch.filter(isPatient) : [];
    this.#requeue(stay);
    for (const pending of batch) if (stay.length === 0 || !isPatient(pending)) pending.reject(error);
  }

  async #write(batch: readonly PendingChange[], node: Znode | undefined): Promise<boolean> {
    const { layout, client, path, acl } = this.#options;
    const { after, conclusions, writes } = planOf(batch, this.#numberIn(node, batch[0]?.op), isStored(node));
    if (!writes) {
      await this.#concludeUnwritten(batch);
      return true;
    }
    for (const pending of batch) pending.isSent = true;
    const data = layout.encode(after);
    // The write has no time limit. Callers that gave up learn that the result is unknown, and the others wait for it.
    const isAwaited = (lost: unknown): boolean => {
      for (const pending of batch) if (!isPatient(pending)) pending.reject(lost);
      return batch.some((pending) => isPatient(pending) && !isGone(pending));
    };
    const result = await compareAndSet(client, path, node, data, { acl, isAwaited });
    if (result.kind === "overtaken") {
      this.#known = undefined;
      this.#requeue(batch);
      return false;
    }
    const { stat } = result;
    this.#known = { data, stat };
    conclude(batch, conclusions, { data, stat });
    return true;
  }

  /** No write means that no version protects the answer, so it must come from the newest number. */
  async #concludeUnwritten(batch: readonly PendingChange[]): Promise<void> {
    const { client, path } = this.#options;
    const node = await readNewest(client, path, {}).catch((error: unknown) => {
      throw asNotApplied(error);
    });
    const { conclusions, writes } = planOf(batch, this.#numberIn(node, batch[0]?.op), isStored(node));
    this.#known = node;
    if (writes) this.#requeue(batch);
    else conclude(batch, conclusions, node);
  }

  /** The state to build upon. Undefined if it cannot be read; changes that do not wait longer have been rejected then. */
  async #base(): Promise<{ readonly node: Znode | undefined } | undefined> {
    const { client, path } = this.#options;
    const known = this.#known;
    if (known !== undefined && isFresh(known)) return { node: known };
    try {
      return { node: await readBase(client, path) };
    } catch (error) {
      this.#fail(this.#takeWaiting(), asNotApplied(error));
      return undefined;
    }
  }

  #numberIn(node: Znode | undefined, op = "get"): bigint {
    const { layout, initial, path } = this.#options;
    if (!isStored(node)) return initial;
    return layout.decode(node.data, { op, path });
  }
}

function isGone({ bounds, isTold }: PendingChange): boolean {
  return isTold || bounds.signal?.aborted === true;
}

/** Whether its own time limit is its only bound, even for the wait for a server. */
function isPatient({ bounds }: PendingChange): boolean {
  return bounds.timeoutMs !== undefined;
}

function isStored(node: Znode | undefined): node is Znode & { readonly data: Uint8Array } {
  return node !== undefined && node.data !== null && node.data.length > 0;
}

function conclude(batch: readonly PendingChange[], conclusions: readonly Conclusion[], node: Znode | undefined): void {
  const { version, mzxid } = node?.stat ?? { version: -1, mzxid: 0n };
  for (const [index, pending] of batch.entries()) {
    const conclusion = conclusions[index] as Conclusion;
    if ("error" in conclusion) pending.reject(conclusion.error);
    else pending.resolve({ ...conclusion, version, mzxid });
  }
}

/**
 * The layout of the stored number:
 *
 * - `int64`: 8 bytes, big-endian, as Curator's `DistributedAtomicLong`.
 * - `int32`: 4 bytes, big-endian, as Curator's `DistributedAtomicInteger` and `SharedCount`, and kazoo's `Counter` with `support_curator`.
 * - `text`: decimal digits, as kazoo's `Counter`; within 64 bits.
 */
export type CounterLayout = "int64" | "int32" | "text";

interface Subject {
  readonly op: string;
  readonly path: string;
}

const widths: Readonly<Record<CounterLayout, 32 | 64>> = { int64: 64, int32: 32, text: 64 };

function isCounterLayout(name: unknown): name is CounterLayout {
  return typeof name === "string" && Object.hasOwn(widths, name);
}

/** Converts signed whole numbers of this many bits to and from bytes. */
export class NumberLayout {
  readonly name: CounterLayout;
  readonly bits: 32 | 64;

  constructor(name: CounterLayout) {
    this.name = name;
    this.bits = widths[name];
  }

  fits(value: bigint): boolean {
    return BigInt.asIntN(this.bits, value) === value;
  }

  /** @throws CounterDataError */
  decode(data: Uint8Array, context: Subject): bigint {
    const number = this.name === "text" ? this.#fromDigits(data) : this.#fromBytes(data);
    if (number !== undefined) return number;
    throw new CounterDataError(
      `${context.op} ${context.path}: ${data.length} bytes are no number in ${this.name}`,
      context,
    );
  }

  encode(value: bigint): Uint8Array {
    if (this.name === "text") return Buffer.from(String(value));
    const data = new Uint8Array(this.bits / 8);
    const view = new DataView(data.buffer);
    if (this.bits === 64) view.setBigInt64(0, value);
    else view.setInt32(0, Number(value));
    return data;
  }

  /** @throws CounterOverflowError */
  checked(value: bigint, context: Subject): bigint {
    if (this.fits(value)) return value;
    throw new CounterOverflowError(
      `${context.op} ${context.path}: the result does not fit into ${this.bits} bits`,
      context,
    );
  }

  #fromBytes(data: Uint8Array): bigint | undefined {
    if (data.length * 8 !== this.bits) return undefined;
    const view = new DataView(data.buffer, data.byteOffset, data.byteLength);
    return this.bits === 64 ? view.getBigInt64(0) : BigInt(view.getInt32(0));
  }

  #fromDigits(data: Uint8Array): bigint | undefined {
    // Longer texts cannot fit, so they need no conversion.
    const digits = data.length > 20 ? "" : Buffer.from(data).toString("latin1");
    const number = /^-?\d+$/.test(digits) ? BigInt(digits) : undefined;
    return number !== undefined && this.fits(number) ? number : undefined;
  }
}

/** The result would not fit into the counter's bits. Nothing was written. */
export class CounterOverflowError extends QuorateError {
  static override readonly name: string = "CounterOverflowError";
  readonly code = "COUNTER_OVERFLOW";
}

/** The znode's data is no number of the counter's width. */
export class CounterDataError extends QuorateError {
  static override readonly name: string = "CounterDataError";
  readonly code = "COUNTER_DATA";
}
