import type { Operation } from "@quorate/protocol";

/** A request that was submitted to the C client, with the callbacks of the caller that is waiting for the response. */
export interface Call {
  readonly operation: Operation;
  resolve(reply: never): void;
  reject(error: Error): void;
}
