import { type Logger, QuorateError } from "@quorate/core";
import { processLogger } from "@quorate/core/internal";

/** The errors of a wrong call. No outage causes them. */
const misuseCodes = new Set(["INVALID_ARGUMENT", "NO_NODE", "NODE_EXISTS", "NOT_EMPTY", "BAD_VERSION"]);

function print(message: string, { error }: { readonly error?: Error } = {}): void {
  const isFault = error instanceof QuorateError ? !misuseCodes.has(error.code) : error?.name === "AbortError";
  // Not through the console: some suites fail on any console output.
  if (error !== undefined && !isFault) processLogger().error(message, { error });
}

/** Tests cause faults on purpose, but a callback's own error is usually a bug or a failed assertion. */
export const callbackLogger: Logger = { debug() {}, info() {}, warn: print, error: print };
