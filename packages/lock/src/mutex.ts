import { type Client, InvalidArgumentError, type Lease, NoNodeError } from "@quorate/core";
import {
  callOptionNames,
  checkOptions,
  defineCallOptions,
  defineOptions,
  describeValue,
  type OptionNames,
} from "@quorate/core/internal";
import { type CallOptions, retryAcrossSessions, type WaitQueue, withDeadline } from "@quorate/core/recipe";
import { contendersIn, firstIn, type LockContender, revokeMessage } from "./contender.ts";
import { HandOffs } from "./hand-offs.ts";
import { Lock } from "./lock.ts";
import { type LineOptions, lineOptions, MutexLine } from "./mutex-line.ts";
import { Holds, OwnerScope, withOwner } from "./owner.ts";

export interface MutexOptions extends LineOptions {
  /**
   * Whether an owner that holds the lock acquires it again at once. The owner is the `owner` option of `acquire()`, or else the owner that the
   * code runs as: in the callback of this mutex's `run()` until it settles, and in `runAsOwner()`. Counts per Mutex object. Default false: a second `acquire()` waits for the first
   * like any other.
   */
  readonly reentrant?: boolean | undefined;
  /**
   * The number of tasks that hold the lock one after the other before other contenders have their turn. The tasks that use this Mutex object
   * line up with one common znode and hand it on without a request. Tokens grow as ever; read them while you hold the lock. Default none: each
   * acquisition lines up by itself.
   */
  readonly handOffs?: number | undefined;
}

export const mutexOptions: OptionNames<MutexOptions> = defineOptions({
  ...lineOptions.names,
  reentrant: true,
  handOffs: true,
});

export interface AcquireOptions extends CallOptions {
  /** The owner that acquires, with `reentrant`; compared by identity. Default the owner that the code runs as: see `runAsOwner()`. */
  readonly owner?: unknown;
  /**
   * Called once when somebody asks the holder to hand the lock over, see `revoke()`. The holder is free to ignore it; to comply, it finishes its
   * work and releases. Default none. With `reentrant`, the owner's first acquisition counts.
   */
  readonly onRevoke?: ((lease: Lease) => unknown) | undefined;
}

const acquireOptions: OptionNames<AcquireOptions> = defineCallOptions({
  owner: true,
  onRevoke: true,
  signal: true,
  timeoutMs: true,
});

/**
 * A distributed lock: at most one holder at a time, first come first served, among all clients that use the same path on the same ensemble. The
 * layout is Curator's `InterProcessMutex`: `<path>/_c_<uuid>-lock-<sequence>`, ephemeral.
 */
export class Mutex extends Lock<AcquireOptions> {
  readonly #lock: MutexLine;
  /** Undefined unless reentrant. */
  readonly #holds: Holds | undefined;
  readonly #owners = new OwnerScope();
  /** Undefined unless tasks hand the lock on within the process. */
  readonly #handOffs: HandOffs | undefined;

  /** @throws InvalidArgumentError on a bad path or option */
  constructor(client: Client, path: string, options: MutexOptions = {}) {
    super(client, path, options, acquireOptions);
    checkOptions(options, mutexOptions, { op: "new Mutex", path });
    this.#holds = options.reentrant === true ? new Holds() : undefined;
    this.#lock = new MutexLine(client, path, { ...options, onSuspended: this.onSuspended });
    const { handOffs } = options;
    if (handOffs === undefined) return;
    if (!Number.isSafeInteger(handOffs) || handOffs < 1) {
      const message = `handOffs ${describeValue(handOffs)} is not a whole number from 1 up`;
      throw new InvalidArgumentError(message, { op: "lock", path });
    }
    this.#handOffs = new HandOffs(client, this.#lock, handOffs);
  }

  /** With `reentrant`, the body is the owner of this mutex until it settles. */
  override run<T>(body: (lease: Lease) => Promise<T> | T, options: AcquireOptions = {}): Promise<T> {
    if (this.#holds === undefined) return super.run(body, options);
    const owner = this.#owners.ownerOf(options) ?? Symbol(`holder of ${this.path}`);
    return super.run((lease) => this.#owners.run(owner, () => body(lease)), withOwner(options, owner));
  }

  /** The holder, by the state of the connected server. Undefined if nobody holds the lock. */
  holder(callOptions: CallOptions = {}): Promise<LockContender | undefined> {
    return withDeadline(callOptions, { op: "holder", path: this.path, options: callOptionNames }, (inner) =>
      firstIn(this.client, this.#lock.line, inner),
    );
  }

  /** The contenders that wait for the lock, the next one first, without the holder. Reads each contender's znode. */
  async queue(callOptions: CallOptions = {}): Promise<LockContender[]> {
    return (await contendersIn(this.client, this.#lock.line, callOptions)).slice(1);
  }

  /**
   * Asks the holder to hand the lock over. Like Curator's `Revoker`, it writes `__REVOKE__` to the holder's znode. It takes nothing away: the
   * holder learns of it if it listens, and may ignore it.
   *
   * @returns whether there was a holder to ask
   */
  revoke(callOptions: CallOptions = {}): Promise<boolean> {
    return withDeadline(callOptions, { op: "revoke", path: this.path, options: callOptionNames }, async (inner) => {
      for (;;) {
        const holder = await firstIn(this.client, this.#lock.line, inner);
        if (holder === undefined) return false;
        try {
          await this.client.set(holder.path, revokeMessage, inner);
          return true;
        } catch (error) {
          if (!(error instanceof NoNodeError)) throw error;
        }
      }
    });
  }

  protected override get lines(): readonly WaitQueue[] {
    return [this.#lock.line];
  }

  protected override take(options: AcquireOptions, signal: AbortSignal | undefined): Promise<Lease> {
    const { onRevoke } = options;
    const acquire = (): Promise<Lease> =>
      this.#handOffs?.acquire(signal, onRevoke) ??
      retryAcrossSessions(this.client, signal, (session) =>
        this.#lock.hold(session, { signal, waits: true, onRevoke }),
      );
    if (this.#holds === undefined) return acquire();
    const owner = this.#owners.ownerOf(options);
    return owner === undefined ? acquire() : this.#holds.enter(owner, signal, acquire);
  }

  protected override tryTake(options: AcquireOptions, signal: AbortSignal | undefined): Promise<Lease | undefined> {
    const { onRevoke } = options;
    const acquire = async (): Promise<Lease | undefined> =>
      this.#handOffs?.tryAcquire(signal, onRevoke) ??
      this.#lock.hold(await this.client.whenConnected({ signal }), { signal, waits: false, onRevoke });
    if (this.#holds === undefined) return acquire();
    const owner = this.#owners.ownerOf(options);
    return owner === undefined ? acquire() : this.#holds.tryEnter(owner, signal, acquire);
  }
}
