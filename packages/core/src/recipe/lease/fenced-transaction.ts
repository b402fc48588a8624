import { ErrorCode } from "@quorate/protocol";
import type { Data } from "../../arguments/arguments.ts";
import { type CallOptions } from "../../async/deadline.ts";
import { errorFromServer, ServerError } from "../../errors/server-errors.ts";
import type { CreateNodeOptions } from "../../operations/creation.ts";
import type { Transaction, TransactionResult } from "../../operations/transaction.ts";
import type { LeaseTransaction } from "./lease.ts";

/** A holder's znode that guards a transaction. */
export interface Fence {
  /** The transaction checks this path before anything else. */
  readonly path: string;
  /** The version that the znode must have. Default any. */
  readonly version?: number | undefined;
  /** @throws LeaseLostError */
  assertHeld(): void;
  /** Keeps the znode until the commit has settled. */
  readonly keepUntil?: ((commit: Promise<unknown>) => void) | undefined;
  /** Called when the server reports that the znode is missing or has another version. Returns the error to throw. */
  gone(cause?: ServerError): Error;
}

/** A transaction that checks its fences before the caller's operations. */
export class FencedTransaction implements LeaseTransaction {
  readonly #inner: Transaction;
  readonly #fences: readonly Fence[];

  constructor(inner: Transaction, fences: readonly Fence[]) {
    for (const { path, version } of fences) inner.check(path, version);
    this.#inner = inner;
    this.#fences = fences;
  }

  check(path: string, version?: number): this {
    this.#inner.check(path, version);
    return this;
  }

  create(path: string, data?: Data, options?: CreateNodeOptions): this {
    this.#inner.create(path, data, options);
    return this;
  }

  set(path: string, data: Data, options?: { readonly version?: number | undefined }): this {
    this.#inner.set(path, data, options);
    return this;
  }

  delete(path: string, options?: { readonly version?: number | undefined }): this {
    this.#inner.delete(path, options);
    return this;
  }

  async commit(options?: CallOptions): Promise<TransactionResult[]> {
    for (const fence of this.#fences) fence.assertHeld();
    try {
      const committing = this.#inner.commit(options);
      for (const fence of this.#fences) fence.keepUntil?.(committing);
      return (await committing).slice(this.#fences.length);
    } catch (error) {
      if (!(error instanceof ServerError) || error.index === undefined) throw error;
      const { serverCode, op, path, cause, index } = error;
      const fence = this.#fences[index];
      if (fence === undefined) {
        throw errorFromServer(serverCode, { op, path, cause, index: index - this.#fences.length });
      }
      const isGone = serverCode === ErrorCode.NO_NODE || serverCode === ErrorCode.BAD_VERSION;
      throw isGone ? fence.gone(error) : errorFromServer(serverCode, { op, path, cause });
    }
  }
}
