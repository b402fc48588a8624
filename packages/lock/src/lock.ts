import {
  type Client,
  type Lease,
  LeaseLostError,
  type Session,
  SessionExpiredError,
  type SuspendedPolicy,
  TimeoutError,
} from "@quorate/core";
import {
  checkClient,
  cleanupTimeoutMs,
  defineOptions,
  type LeasedResource,
  type OptionNames,
  suspendedPolicy,
  timers,
  traced,
  validatePath,
  type WaitTrace,
  waitChannel,
} from "@quorate/core/internal";
import { type CallOptions, type WaitQueue, withDeadline } from "@quorate/core/recipe";
import { holderIn } from "./contender.ts";

export interface LockOptions {
  /**
   * The policy for a held lock when the connection goes away while the session may live. Default `hold-until-deadline`: held up to
   * `lease.validUntil`.
   */
  readonly onSuspended?: SuspendedPolicy | undefined;
  /** The name of this contender, for clients that look at the lock. Default `<pid>@<host name>`. */
  readonly id?: string | undefined;
}

export const lockOptions: OptionNames<LockOptions> = defineOptions({ onSuspended: true, id: true });

/** The methods that all locks share. */
export abstract class Lock<Options extends CallOptions = CallOptions, Held extends Lease = Lease> {
  /** The directory of the lock's znodes. Made when needed, as a container if the servers support containers. */
  readonly path: string;
  protected readonly client: Client;
  protected readonly onSuspended: SuspendedPolicy;
  /** For diagnostics. */
  protected readonly resource: LeasedResource;
  readonly #options: OptionNames<Options>;

  /**
   * @param taken the options that `acquire()` takes
   * @throws InvalidArgumentError on a bad path or option
   */
  constructor(client: Client, path: string, { onSuspended }: LockOptions, taken: OptionNames<Options>, kind = "lock") {
    checkClient(client, { op: "lock", path });
    validatePath(path, "lock");
    this.path = path;
    this.client = client;
    this.onSuspended = suspendedPolicy(onSuspended, { op: "lock", path });
    this.resource = { kind, path };
    this.#options = taken;
  }

  /**
   * Waits until this contender holds the lock. It lines up again if the session is lost meanwhile, or if somebody else deletes its znode. After
   * a rejection, whatever the reason, no contender is left: the rejection waits for that, half a second at most. If the servers do not answer in
   * time, the contender is removed in the background, at the latest by the end of the session.
   *
   * @throws TimeoutError, which names a holder if one is found in that time; AbortedError; InvalidArgumentError; ServerError such as
   *   NoAuthError; ClosedError
   */
  acquire(options: Options = {} as Options): Promise<Held> {
    if (!waitChannel.hasSubscribers) return this.#acquire(options);
    const message: WaitTrace = { ...this.resource, client: this.client };
    return traced(waitChannel, message, () => this.#acquire(options));
  }

  #acquire(options: Options): Promise<Held> {
    const context = { op: "acquire", path: this.path, options: this.#options };
    const tidyMs = cleanupTimeoutMs(this.client);
    const acquiring = withDeadline(options, context, ({ signal }) => this.take(options, signal), discard, tidyMs);
    if (options.timeoutMs === undefined) return acquiring;
    const endsAt = timers.performance.now() + options.timeoutMs;
    return acquiring.catch(async (error: Error) => {
      if (!(error instanceof TimeoutError)) throw error;
      const leftMs = endsAt + tidyMs() - timers.performance.now();
      const holder = leftMs > 0 ? await holderIn(this.client, this.lines, leftMs) : undefined;
      if (holder === undefined) throw error;
      const { op, path, outcome } = error;
      throw new TimeoutError(`${error.message}; ${holder}`, { op, path, outcome });
    });
  }

  /**
   * Takes the lock if nobody is in the way. Never waits for another holder, only for the servers: for a connection, and over connection loss.
   *
   * @returns undefined if the lock is taken; no contender is left then
   * @throws as `acquire()`; SessionExpiredError if the session is lost meanwhile
   */
  tryAcquire(options: Options = {} as Options): Promise<Held | undefined> {
    const context = { op: "tryAcquire", path: this.path, options: this.#options };
    return withDeadline(
      options,
      context,
      ({ signal }) => this.tryTake(options, signal),
      discard,
      cleanupTimeoutMs(this.client),
    );
  }

  /**
   * Runs `body` while it holds the lock, and gives the lock back afterwards. It waits for the body in any case; `lease.signal` tells the body of
   * a loss.
   *
   * @param options its bounds are for the wait, not for the body
   * @throws errors of the body; LeaseLostError if the lock was lost before the body ended; as `acquire()`
   */
  async run<T>(body: (lease: Held) => Promise<T> | T, options: Options = {} as Options): Promise<T> {
    const lease = await this.acquire(options);
    try {
      const result = await body(lease);
      lease.assertHeld();
      return result;
    } finally {
      await lease[Symbol.asyncDispose]();
    }
  }

  /** The lines of this lock. A holder is first in one of them. */
  protected abstract get lines(): readonly WaitQueue[];
  protected abstract take(options: Options, signal: AbortSignal | undefined): Promise<Held>;
  protected abstract tryTake(options: Options, signal: AbortSignal | undefined): Promise<Held | undefined>;
}

/** Gives a lease back that arrived after its caller had given up. */
async function discard(lease: Lease | undefined): Promise<void> {
  await lease?.[Symbol.asyncDispose]();
}

/**
 * Explains the loss of a lease that its own recipe still worked under, before any caller had it.
 *
 * @returns whether somebody took the lease away while the session lives: then the recipe must ask for a new one
 * @throws the session's end, if that was the cause
 */
export function isLostOnTheWay(error: unknown, session: Session): boolean {
  if (!(error instanceof LeaseLostError)) return false;
  if (session.signal.aborted) throw session.signal.reason;
  if (error.reason !== "deadline-passed" && error.reason !== "session-ended") return true;
  // The lease looked at the clock itself. The session's own timer, which tells all others, is due.
  throw new SessionExpiredError(error.message, { endedBy: "deadline", outcome: "not-applied", cause: error });
}
