import type { Attributes } from "@opentelemetry/api";
import type { OperationTrace } from "@quorate/core";
import { isError } from "@quorate/core/internal";

/** The name of the meter and of the tracer. */
export const scopeName = "@quorate/otel";

/**
 * Error codes that only describe the state of the tree. A caller that does a compare-and-set or an existence check
 * expects them.
 */
const expectedCodes: ReadonlySet<string> = new Set(["NO_NODE", "NODE_EXISTS", "BAD_VERSION", "NOT_EMPTY"]);

/**
 * Follows the semantic conventions for database clients: every failure has a status code, but only unexpected ones have
 * `error.type`.
 */
export function operationAttributes({ op }: OperationTrace, error: unknown): Attributes {
  const attributes: Attributes = { "db.system.name": "zookeeper", "db.operation.name": op };
  if (error === undefined) return attributes;
  const code = errorType(error);
  attributes["db.response.status_code"] = code;
  if (!expectedCodes.has(code)) attributes["error.type"] = code;
  return attributes;
}

/** The error's `code`, which is stable for Quorate's errors, or else its name. */
export function errorType(error: unknown): string {
  if (!isError(error)) return "_OTHER";
  return "code" in error && typeof error.code === "string" ? error.code : error.name;
}
