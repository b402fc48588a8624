import { type Logger, QuorateError } from "@quorate/core";
import { processLogger } from "@quorate/core/internal";

/** The codes of a wrong call, or of a test's incomplete set-up. */
const misuse = /^(INVALID_ARGUMENT|ENCODING|TOO_LARGE|NO_(NODE|CHILD.*|INSTANCE)|NODE_EXISTS|NOT_EMPTY|BAD_VERSION)$/;

/** An invalid value counts only in a write, because a test may store one on purpose. */
const isMisuse = ({ code, op = "" }: QuorateError): boolean =>
  misuse.test(code) || (code.endsWith("_INVALID") && /^(put|set|update|edit)/.test(op));

function print(message: string, { error }: { readonly error?: Error } = {}): void {
  const isFault = error instanceof QuorateError ? !isMisuse(error) : error?.name === "AbortError";
  // Not through the console: some suites fail on any console output.
  if (error !== undefined && !isFault) processLogger().error(message, { error });
}

/** Tests cause faults on purpose, but a callback's own error is usually a bug or a failed assertion. */
export const callbackLogger: Logger = { debug() {}, info() {}, warn: print, error: print };
