import { type Data, type Lease, LeaseLostError } from "@quorate/core";
import { bytesOf, LeaseLoss, LeaseView, leaseStatus } from "@quorate/core/internal";
import { type CallOptions, type NodeLease } from "@quorate/core/recipe";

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

export class LatchTerm extends LeaseView implements Term {
  readonly ended: Promise<void>;
  readonly #lease: NodeLease;
  readonly #directory: string;
  readonly #loss = new LeaseLoss();
  #resolveEnded: () => void = () => {};
  #resignedError: LeaseLostError | undefined;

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

  override assertHeld(): void {
    if (this.#resignedError !== undefined) throw this.#resignedError;
    super.assertHeld();
  }

  async proclaim(data: Data, options?: CallOptions): Promise<void> {
    const bytes = bytesOf(data, { op: "proclaim", path: this.#directory });
    const proclamation = encodeProclamation(this.fencingToken, bytes);
    await this.transaction().set(this.#directory, proclamation).commit(options);
  }

  resign(): Promise<void> {
    if (this.#loss.error === undefined) {
      this.#resignedError = this.#releasedError("is no longer held: it was resigned");
      this.#abort(this.#resignedError);
    }
    return this.release();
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
