import { ErrorCode, type MultiReadOperation, type MultiResult, type Operation, type Reply } from "@quorate/protocol";
import type { CallTarget } from "../errors/client-errors.ts";
import { TooLargeError, UnsupportedError } from "../errors/client-errors.ts";
import { errorFromServer } from "../errors/server-errors.ts";

/**
 * Large enough to save most requests, and small enough that the response is acceptable even if every znode has the
 * maximum size (1 MB).
 */
const readsPerRequest = 32;

type Request = <Name extends MultiReadOperation["op"] | "multiRead">(
  operation: Operation<Name>,
) => Promise<Reply<Name>>;

interface PendingRead {
  readonly operation: MultiReadOperation;
  resolve(reply: object | Promise<object>): void;
  reject(error: unknown): void;
}

/** Combines reads into `multiRead` requests. Each read settles as if it had been sent individually. */
export class ReadBatch {
  readonly #request: Request;
  readonly #targetOf: (operation: MultiReadOperation) => CallTarget;
  #pending: PendingRead[] = [];
  /** Servers older than 3.6 do not support `multiRead`. */
  #isSupported = true;

  /** @param targetOf returns the method and path for a read's error. Default: those of the request. */
  constructor(request: Request, targetOf: (operation: MultiReadOperation) => CallTarget = (operation) => operation) {
    this.#request = request;
    this.#targetOf = targetOf;
  }

  /** The number of queued reads. */
  get size(): number {
    return this.#pending.length;
  }

  /** False once a server has rejected `multiRead`. */
  get isSupported(): boolean {
    return this.#isSupported;
  }

  /** Queues a read until `send()`. */
  add<Name extends MultiReadOperation["op"]>(operation: Operation<Name>): Promise<Reply<Name>>;
  add(operation: MultiReadOperation): Promise<object> {
    return new Promise((resolve, reject) => {
      this.#pending.push({ operation, resolve, reject });
    });
  }

  /** Sends the queued reads synchronously. */
  send(): void {
    const all = this.#pending;
    this.#pending = [];
    for (let start = 0; start < all.length; start += readsPerRequest) {
      const part = all.slice(start, start + readsPerRequest);
      if (part.length === 1 || !this.#isSupported) this.#readEach(part);
      else this.#readTogether(part);
    }
  }

  #readEach(part: readonly PendingRead[]): void {
    for (const { operation, resolve } of part) resolve(this.#request(operation));
  }

  #readTogether(part: readonly PendingRead[]): void {
    this.#request({ op: "multiRead", operations: part.map(({ operation }) => operation) }).then(
      ({ results }) => {
        for (const [index, { operation, resolve, reject }] of part.entries()) {
          const result = results[index];
          // The reads in a multiRead fail independently.
          if (result?.op === operation.op) resolve(result);
          else reject(errorFromServer(codeOf(result), this.#targetOf(operation)));
        }
      },
      (error: unknown) => {
        if (error instanceof UnsupportedError) {
          this.#isSupported = false;
          this.#readEach(part);
        } else if (error instanceof TooLargeError) {
          this.#readEach(part);
        } else {
          for (const { reject } of part) reject(error);
        }
      },
    );
  }
}

function codeOf(result: MultiResult | undefined): number {
  return result?.op === "error" ? result.err : ErrorCode.MARSHALLING_ERROR;
}
