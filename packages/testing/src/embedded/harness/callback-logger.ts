import { type Logger, QuorateError } from "@quorate/core";
import { errorObserver, processLogger, rawLogger } from "@quorate/core/internal";

/** The codes of a wrong call, or of a test's incomplete set-up. */
const misuse = /^(INVALID_ARGUMENT|ENCODING|TOO_LARGE|NO_(NODE|CHILD.*|INSTANCE)|NODE_EXISTS|NOT_EMPTY|BAD_VERSION)$/;

/** An invalid value counts only in a write, because a test may store one on purpose. */
const isMisuse = ({ code, op = "" }: QuorateError): boolean =>
  misuse.test(code) || (code.endsWith("_INVALID") && /^(put|set|update|edit)/.test(op));

/**
 * Recognizes the errors of node:assert, Chai, vitest and Jest. It ignores causes, because a schema may reject a value
 * with node:assert, and a test may store such a value on purpose.
 */
export function isAssertionError(error: unknown): error is Error {
  if (typeof error !== "object" || error === null) return false;
  const { name, constructor: type } = error as Partial<Error>;
  // vitest throws JestExtendError for the matchers of `expect.extend()`.
  return name === "AssertionError" || "matcherResult" in error || type?.name === "JestExtendError";
}

/** Tests cause faults on purpose, but a callback's own error is usually a bug or a failed assertion. */
function isFault(error: Error): boolean {
  return error instanceof QuorateError ? !isMisuse(error) : error?.name === "AbortError";
}

/** A logger that passes on only the errors of callbacks, which Quorate catches and logs. */
export function callbackLogger(print: (message: string, error: Error) => void): Logger {
  const log = (message: string, { error }: { readonly error?: Error } = {}): void => {
    if (error !== undefined && !isFault(error)) print(message, error);
  };
  return rawLogger({ debug() {}, info() {}, warn: log, error: log });
}

/** Not through the console: some suites fail on any console output. */
export function printCallbackError(message: string, error: Error): void {
  processLogger().error(message, { error });
}

/** Returns a function that wraps a client's logger, to report the assertions that fail in the client's callbacks. */
export function assertionObserver(onFailedAssertion: (error: Error) => void): (logger: Logger) => Logger {
  return errorObserver((error) => {
    // An invalid entry has a cause only if the filter of a discovery has thrown.
    const isInvalidEntry = error instanceof QuorateError && error.code === "INVALID_ENTRY";
    const thrown = isInvalidEntry ? error.cause : error;
    if (isAssertionError(thrown)) onFailedAssertion(thrown);
  });
}
