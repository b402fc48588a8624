import type { Attributes } from "@opentelemetry/api";
import type { OperationTrace } from "@quorate/core";

/** The name of the meter and of the tracer. */
export const scopeName = "@quorate/otel";

/** Answers about the state of the tree: a caller that compares and sets, or looks whether a znode is there, expects them. */
const expectedAnswers: ReadonlySet<string> = new Set(["NO_NODE", "NODE_EXISTS", "BAD_VERSION", "NOT_EMPTY"]);

/** By the semantic conventions for database clients. They ask for a status code of every failure, but for `error.type` of errors alone. */
export function operationAttributes({ op }: OperationTrace, error: unknown): Attributes {
  const attributes: Attributes = { "db.system.name": "zookeeper", "db.operation.name": op };
  if (error === undefined) return attributes;
  const code = errorType(error);
  attributes["db.response.status_code"] = code;
  if (!expectedAnswers.has(code)) attributes["error.type"] = code;
  return attributes;
}

/** Also recognises errors of another realm, as under Jest. Not core's function: this package loads no other at run time. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || /^\[object (?:Error|DOMException)\]$/.test(Object.prototype.toString.call(value));
}

/** The stable code of Quorate's errors, else the name of the class. */
export function errorType(error: unknown): string {
  if (!isError(error)) return "_OTHER";
  return "code" in error && typeof error.code === "string" ? error.code : error.name;
}
