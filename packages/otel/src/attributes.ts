import type { Attributes } from "@opentelemetry/api";
import type { Client, OperationTrace } from "@quorate/core";
import { chrootOf, clientOfRecipe, isError, redactUrls } from "@quorate/core/internal";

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

/** Separates the series of equal paths under different chroots. Empty without a chroot. */
export function chrootAttributes(chroot: string | undefined): Attributes {
  return chroot === undefined || chroot === "" ? {} : { "quorate.chroot": redactUrls(chroot) };
}

/** `""` if the recipe's client has none. Undefined if the application has implemented the recipe's interface itself. */
export function chrootOfRecipe(recipe: object): string | undefined {
  const client = clientOfRecipe(recipe);
  return client === undefined ? undefined : chrootOf(client as Client);
}

/** The attributes that identify the series of an observed recipe. */
export function recipeAttributes(recipe: object, name: string, value: string): Attributes {
  return { [name]: value, ...chrootAttributes(chrootOfRecipe(recipe)) };
}

/** The error's `code`, which is stable for Quorate's errors, or else its name. */
export function errorType(error: unknown): string {
  if (!isError(error)) return "_OTHER";
  return "code" in error && typeof error.code === "string" ? error.code : error.name;
}
