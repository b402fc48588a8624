import { ConnectionLossError, type Data, type Lease, LeaseLostError } from "@quorate/core";
import {
  bytesOf,
  hasUnknownOutcome,
  LeaseLoss,
  LeaseView,
  leaseStatus,
  timers,
  withOutcome,
} from "@quorate/core/internal";
import { type CallOptions, type NodeLease, withDeadline } from "@quorate/core/recipe";

/**
 * One period of leadership, as a lease. As with any lease, `signal` aborts with a LeaseLostError when the term is lost.
 * It also aborts, with the reason `"released"`, on `resign()` and when the latch stops. A latch that stops still holds
 * the lease for up to `drainTimeoutMs`, so that the leader can finish its step. `release()` ends the term without
 * aborting the signal.
 */
export interface Term extends Lease {
  /** Resolves when the leader's work must stop: when `signal` aborts, or on `release()`. Never rejects. */
  readonly ended: Promise<void>;
  /** Like `LeaderLatch.proclaim()`, for this term. */
  proclaim(data: Data, options?: CallOptions): Promise<void>;
  /**
   * Aborts `signal` with a LeaseLostError whose reason is `"released"`, and then gives up leadership. Idempotent.
   *
   * @throws ServerError, such as NoAuthError, if the znode cannot be deleted
   */
  resign(): Promise<void>;
}

/** A call of `proclaim()`, linked to the following call of its term. */
interface ProclaimCall {
  readonly outcome: Promise<"applied" | "not-applied" | "unknown">;
  next?: ProclaimCall;
}

export class LatchTerm extends LeaseView implements Term {
  readonly ended: Promise<void>;
  /** The delay before the latch rejoins, if the callback has failed. */
  backoffMs = 0;
  readonly #lease: NodeLease;
  readonly #directory: string;
  readonly #loss = new LeaseLoss();
  #resolveEnded: () => void = () => {};
  #resignedError: LeaseLostError | undefined;
  #lastProclaim: ProclaimCall | undefined;

  constructor(lease: NodeLease, directory: string) {
    super(lease);
    this.#lease = lease;
    this.#directory = directory;
    this.ended = new Promise((resolve) => {
      this.#resolveEnded = resolve;
    });
    lease.onceLost((error) => this.#abort(error));
  }

  override get signal(): AbortSignal {
    return this.#loss.signal;
  }

  /** Checks the clock, like `assertHeld()`. */
  get isHeld(): boolean {
    return leaseStatus(this) === "held";
  }

  /** Whether the term was lost, resigned or asked to stop. Checks the clock, like `assertHeld()`. */
  get isLost(): boolean {
    return leaseStatus(this) === "lost" || this.#loss.error !== undefined;
  }

  get hasResigned(): boolean {
    return this.#resignedError !== undefined;
  }

  override assertHeld(): void {
    if (this.#resignedError !== undefined) throw this.#resignedError;
    super.assertHeld();
  }

  async proclaim(data: Data, options: CallOptions = {}): Promise<void> {
    const context = { op: "proclaim", path: this.#directory };
    const proclamation = encodeProclamation(this.fencingToken, bytesOf(data, context));
    const write = (inner: CallOptions) => this.transaction().set(this.#directory, proclamation).commit(inner);
    const retry = async (error: unknown, inner: CallOptions): Promise<void> => {
      if (!isLostWrite(error)) throw error;
      // A retry must not undo a later call.
      for (let later = call.next; later !== undefined; later = later.next) {
        const outcome = await later.outcome;
        if (outcome === "applied") return;
        if (outcome === "unknown") throw error;
      }
      await write(inner).catch((next: unknown) => Promise.reject(withOutcome(next, "unknown")));
    };
    const startedAt = timers.performance.now();
    const writing = write(options).catch((error: unknown) => {
      if (!isLostWrite(error)) throw error;
      const timeoutMs =
        options.timeoutMs && Math.max(0, Math.round(startedAt + options.timeoutMs - timers.performance.now()));
      // Only two retries, because a server closes the connection at each request above its `jute.maxbuffer`.
      return withDeadline({ signal: options.signal, timeoutMs }, context, (inner) =>
        retry(error, inner).catch((next: unknown) => retry(next, inner)),
      );
    });
    const call: ProclaimCall = {
      outcome: writing.then(
        () => "applied",
        (error: unknown) => (hasUnknownOutcome(error) ? "unknown" : "not-applied"),
      ),
    };
    if (this.#lastProclaim !== undefined) this.#lastProclaim.next = call;
    this.#lastProclaim = call;
    await writing;
  }

  resign(): Promise<void> {
    this.stepDown("it was resigned");
    return this.release();
  }

  /** Like `resign()`, but the caller releases the lease. */
  stepDown(reason: string, cause?: unknown): void {
    if (this.#loss.error !== undefined) return;
    this.#resignedError = this.#releasedError(`is no longer held: ${reason}`, cause);
    this.#abort(this.#resignedError);
  }

  /** Aborts `signal` and resolves `ended`, but keeps the lease. */
  requestStop(cause: unknown): void {
    this.#abort(this.#releasedError("is ending: the latch is stopping", cause));
  }

  protected override beforeRelease(): void {
    this.#resolveEnded();
  }

  #releasedError(detail: string, cause?: unknown): LeaseLostError {
    const { path } = this.#lease;
    return new LeaseLostError(`leadership ${this.#directory} ${detail}`, { reason: "released", path, cause });
  }

  #abort(reason: LeaseLostError): void {
    this.#loss.record(reason, this.#resolveEnded);
  }
}

function isLostWrite(error: unknown): boolean {
  return error instanceof ConnectionLossError && error.outcome === "unknown";
}

/**
 * The proclamation is stored in the latch's directory, because Curator expects only the id in the leader's own znode.
 * It is prefixed with the term's fencing token (16 hexadecimal digits and a line feed), so that readers never attribute
 * an earlier leader's data to the next leader.
 */
export function encodeProclamation(fencingToken: bigint, data: Uint8Array | null): Uint8Array {
  return Buffer.concat([Buffer.from(header(fencingToken)), data ?? new Uint8Array()]);
}

/**
 * Extracts the proclaimed data from the data of a latch's directory.
 *
 * @returns null unless the term with this fencing token proclaimed it
 * @internal
 */
export function decodeProclamation(stored: Uint8Array | null, fencingToken: bigint): Uint8Array | null {
  if (stored === null || fencingToken < 0n) return null;
  const expected = Buffer.from(header(fencingToken));
  const isOfThisTerm = expected.equals(stored.subarray(0, expected.length));
  return isOfThisTerm ? stored.subarray(expected.length) : null;
}

function header(fencingToken: bigint): string {
  return `${BigInt.asUintN(64, fencingToken).toString(16).padStart(16, "0")}\n`;
}
