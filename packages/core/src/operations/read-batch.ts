import { ErrorCode, type MultiReadOperation, type MultiResult, type Operation, type Reply } from "@quorate/protocol";
import { UnsupportedError } from "../errors/client-errors.ts";
import { errorFromServer } from "../errors/server-errors.ts";
import type { CallSubject } from "./request-executor.ts";

/**
 * Reads in one request. The server gets far fewer requests, and the answer is not too long even if every znode is as large as the servers allow
 * (1 MB).
 */
const readsPerRequest = 32;

type Request = <Name extends MultiReadOperation["op"] | "multiRead">(
  operation: Operation<Name>,
) => Promise<Reply<Name>>;

interface Asked {
  readonly operation: MultiReadOperation;
  resolve(reply: object | Promise<object>): void;
  reject(error: unknown): void;
}

/** Sends many reads in few requests. Each read settles as if it had been sent by itself. */
export class ReadBatch {
  readonly #request: Request;
  readonly #subjectOf: (operation: MultiReadOperation) => CallSubject;
  #asked: Asked[] = [];
  /** Servers before 3.6 do not know this request. */
  #isSupported = true;

  /** @param subjectOf the names in the errors; default those of the request */
  constructor(request: Request, subjectOf: (operation: MultiReadOperation) => CallSubject = (operation) => operation) {
    this.#request = request;
    this.#subjectOf = subjectOf;
  }

  /** How many reads wait for `send()`. */
  get size(): number {
    return this.#asked.length;
  }

  /** The read leaves by `send()`. */
  add<Name extends MultiReadOperation["op"]>(operation: Operation<Name>): Promise<Reply<Name>>;
  add(operation: MultiReadOperation): Promise<object> {
    return new Promise((resolve, reject) => {
      this.#asked.push({ operation, resolve, reject });
    });
  }

  /** The requests leave before this returns. */
  send(): void {
    const all = this.#asked;
    this.#asked = [];
    for (let start = 0; start < all.length; start += readsPerRequest) {
      const part = all.slice(start, start + readsPerRequest);
      if (part.length === 1 || !this.#isSupported) this.#readEach(part);
      else this.#readTogether(part);
    }
  }

  #readEach(part: readonly Asked[]): void {
    for (const { operation, resolve } of part) resolve(this.#request(operation));
  }

  #readTogether(part: readonly Asked[]): void {
    this.#request({ op: "multiRead", operations: part.map(({ operation }) => operation) }).then(
      ({ results }) => {
        for (const [index, { operation, resolve, reject }] of part.entries()) {
          const result = results[index];
          // Each read of a request fails on its own.
          if (result?.op === operation.op) resolve(result);
          else reject(errorFromServer(codeOf(result), this.#subjectOf(operation)));
        }
      },
      (error: unknown) => {
        if (error instanceof UnsupportedError) {
          this.#isSupported = false;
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
