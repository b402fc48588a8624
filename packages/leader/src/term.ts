import { type Data, type Lease, LeaseLostError, type LeaseTransaction } from "@quorate/core";
import { bytesOf, LeaseLoss, type NodeLease } from "@quorate/core/internal";
import { type CallOptions } from "@quorate/core/recipe";

/**
 * One win of the election, from its beginning to its end: a lease on leadership. As with any lease, `signal` aborts with a LeaseLostError when
 * it is lost. Here it also aborts when the term is resigned, before anybody else can lead. `release()` ends the term without an abort.
 */
export interface Term extends Lease {
  /** Resolves when the term is over, for any reason. Never rejects. */
  readonly ended: Promise<void>;
  /** As `LeaderLatch.proclaim()`, for this term. */
  proclaim(data: Data, callOptions?: CallOptions): Promise<void>;
  /**
   * Aborts `signal` first, with a LeaseLostError of the reason `"released"`, and then gives leadership up. Idempotent.
   *
   * @throws the server's refusal to delete the znode, such as NoAuthError
   */
  resign(): Promise<void>;
}

export class LatchTerm implements Term {
  readonly ended: Promise<void>;
  readonly #lease: NodeLease;
  readonly #directory: string;
  readonly #loss = new LeaseLoss();
  #end: () => void = () => {};

  constructor(lease: NodeLease, directory: string) {
    this.#lease = lease;
    this.#directory = directory;
    this.ended = new Promise((resolve) => {
      this.#end = resolve;
    });
    lease.onceLost((error) => this.#abort(error));
  }

  get fencingToken(): bigint {
    return this.#lease.fencingToken;
  }

  get signal(): AbortSignal {
    return this.#loss.signal;
  }

  get validUntil(): number {
    return this.#lease.validUntil;
  }

  /** Looks at the clock itself. */
  get isHeld(): boolean {
    return this.#offence() === undefined;
  }

  /** Whether the term ended in another way than by its holder's `release()`. Looks at the clock itself. */
  get isLost(): boolean {
    const offence = this.#offence();
    return this.#loss.error !== undefined || (offence !== undefined && offence.reason !== "released");
  }

  assertHeld(): void {
    if (this.#loss.error !== undefined) throw this.#loss.error;
    this.#lease.assertHeld();
  }

  transaction(): LeaseTransaction {
    return this.#lease.transaction();
  }

  async proclaim(data: Data, callOptions?: CallOptions): Promise<void> {
    const bytes = bytesOf(data, { op: "proclaim", path: this.#directory });
    const proclamation = encodeProclamation(this.fencingToken, bytes);
    await this.transaction().set(this.#directory, proclamation).commit(callOptions);
  }

  release(): Promise<void> {
    this.#end();
    return this.#lease.release();
  }

  resign(): Promise<void> {
    const { path } = this.#lease;
    this.#abort(
      new LeaseLostError(`leadership ${this.#directory} is no longer held: it was resigned`, {
        reason: "released",
        path,
      }),
    );
    return this.release();
  }

  /** As `release()`, but a failure is logged instead of thrown. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#end();
    await this.#lease[Symbol.asyncDispose]();
  }

  #offence(): LeaseLostError | undefined {
    try {
      this.assertHeld();
      return undefined;
    } catch (error) {
      return error as LeaseLostError;
    }
  }

  #abort(reason: LeaseLostError): void {
    this.#loss.record(reason, this.#end);
  }
}

/**
 * The latch's directory keeps the leader's proclamation, behind the token of its term: 16 hexadecimal digits and a line feed. The leader's own
 * znode keeps only its id, for Curator. The token keeps readers from taking an earlier leader's data for the next one's.
 */
export function encodeProclamation(fencingToken: bigint, data: Uint8Array | null): Uint8Array {
  return Buffer.concat([Buffer.from(header(fencingToken)), data ?? new Uint8Array()]);
}

/** @returns null unless the term with this token proclaimed it */
export function decodeProclamation(stored: Uint8Array | null, fencingToken: bigint): Uint8Array | null {
  if (stored === null || fencingToken < 0n) return null;
  const expected = Buffer.from(header(fencingToken));
  const isOfThisTerm = expected.equals(stored.subarray(0, expected.length));
  return isOfThisTerm ? stored.subarray(expected.length) : null;
}

function header(fencingToken: bigint): string {
  return `${BigInt.asUintN(64, fencingToken).toString(16).padStart(16, "0")}\n`;
}
