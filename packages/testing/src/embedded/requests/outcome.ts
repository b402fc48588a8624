import { ErrorCode } from "@quorate/protocol";

/** The result of a request. */
export interface Outcome {
  /** An `ErrorCode`; 0 on success. */
  readonly err: number;
  readonly reply: unknown;
}

export function outcomeOf(run: () => unknown): Outcome {
  try {
    return { err: 0, reply: run() };
  } catch (error) {
    if (error instanceof RequestError) return { err: error.errorCode, reply: undefined };
    if (error instanceof MalformedRequestError) return { err: ErrorCode.MARSHALLING_ERROR, reply: undefined };
    throw error;
  }
}

/** Rejects a request with an `ErrorCode`. Get instances from `requestError()`. */
export class RequestError extends Error {
  readonly errorCode: number;

  constructor(errorCode: number) {
    super(`request rejected with error code ${errorCode}`);
    this.name = "RequestError";
    this.errorCode = errorCode;
  }
}

const cachedErrors = new Map<number, RequestError>();

/**
 * Returns a cached instance per code, because constructing an Error takes longer than the request. The server catches
 * them all.
 */
export function requestError(errorCode: number): RequestError {
  let known = cachedErrors.get(errorCode);
  if (known === undefined) {
    known = new RequestError(errorCode);
    cachedErrors.set(errorCode, known);
  }
  return known;
}

/** The whole request is invalid. The response is MARSHALLING_ERROR, regardless of its contents. */
export class MalformedRequestError extends Error {
  constructor() {
    super("the request is malformed");
    this.name = "MalformedRequestError";
  }
}
