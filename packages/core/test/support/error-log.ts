import { beforeEach } from "vitest";
import { testLogger } from "../../../../test/support/logger.ts";
import { type Logger } from "../../src/diagnostics/logger.ts";

/** A logger that records the errors of the current test, each as its message and its fields. */
export function errorLogForEach(): { readonly logger: Logger; readonly errors: readonly object[] } {
  const errors: object[] = [];
  beforeEach(() => void errors.splice(0));
  const logger: Logger = testLogger({ error: (message, fields) => void errors.push({ message, ...fields }) });
  return { logger, errors };
}
