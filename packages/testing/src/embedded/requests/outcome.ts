import { ErrorCode } from "@quorate/protocol";

/** The result of a request. */
export interface Outcome {
  /** A code of `ErrorCode`; 0 if it was granted. */
  readonly err: number;
  readonly reply: unknown;
}

export function outcomeOf(run: () => unknown): Outcome {
  try {
    return { err: 0, reply: run() };
  } catch (error) {
    if (error instanceof Refusal) return { err: error.errorCode, reply: undefined };
    if (error instanceof Malformed) return { err: ErrorCode.MARSHALLING_ERROR, reply: undefined };
    throw error;
  }
}

/** The server's answer to a request it does not grant: a code of ErrorCode. Made by `refusal()`. */
export class Refusal extends Error {
  readonly errorCode: number;

  constructor(errorCode: number) {
    super(`refused with ${errorCode}`);
    this.name = "Refusal";
    this.errorCode = errorCode;
  }
}

const refusals = new Map<number, Refusal>();

/** There is one refusal for each code, because making one takes longer than the request. The server catches them all. */
export function refusal(errorCode: number): Refusal {
  let known = refusals.get(errorCode);
  if (known === undefined) {
    known = new Refusal(errorCode);
    refusals.set(errorCode, known);
  }
  return known;
}

/** The request makes no sense as a whole. The answer is MARSHALLING_ERROR, whatever the request contains. */
export class Malformed extends Error {
  constructor() {
    super("the request is malformed");
    this.name = "Malformed";
  }
}
