import type { CreateNodeOptions, Data, Transaction } from "@quorate/core";

/** The operations of a transaction, without `commit()`. `ack({ with })` adds them to the removal of its item. */
export interface Effects {
  check(path: string, version?: number): this;
  create(path: string, data?: Data, options?: CreateNodeOptions): this;
  set(path: string, data: Data, options?: { readonly version?: number }): this;
  delete(path: string, options?: { readonly version?: number }): this;
}

/** The size of an operation in a request besides its path and its data: header, version, ACL. */
const overheadBytes = 50;

/** Operations that are added to a transaction later, possibly more than once. The transaction validates them. */
export class RecordedWrites implements Effects {
  /** The size of the operations' data. */
  dataBytes = 0;
  /** The approximate size of the operations in a request. */
  bytes = 0;
  /** The paths of `set()`. */
  readonly setPaths: string[] = [];
  readonly #operations: ((transaction: Transaction) => unknown)[] = [];

  get length(): number {
    return this.#operations.length;
  }

  check(path: string, version?: number): this {
    return this.#record(path, null, (transaction) => transaction.check(path, version));
  }

  create(path: string, data?: Data, options?: CreateNodeOptions): this {
    return this.#record(path, data, (transaction) => transaction.create(path, data, options));
  }

  set(path: string, data: Data, options?: { readonly version?: number }): this {
    this.setPaths.push(path);
    return this.#record(path, data, (transaction) => transaction.set(path, data, options));
  }

  delete(path: string, options?: { readonly version?: number }): this {
    return this.#record(path, null, (transaction) => transaction.delete(path, options));
  }

  addTo(transaction: Transaction): void {
    for (const add of this.#operations) add(transaction);
  }

  #record(path: string, data: Data | undefined, add: (transaction: Transaction) => unknown): this {
    const dataBytes = sizeOf(data);
    this.dataBytes += dataBytes;
    this.bytes += dataBytes + sizeOf(path) + overheadBytes;
    this.#operations.push(add);
    return this;
  }
}

function sizeOf(value: unknown): number {
  if (typeof value === "string") return Buffer.byteLength(value);
  return ArrayBuffer.isView(value) ? value.byteLength : 0;
}
