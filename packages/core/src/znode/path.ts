import { type QuorateErrorDetails, redactUrls } from "@quorate/protocol";
import { describeValue } from "../arguments/describe-value.ts";
import { invalidArgument } from "../arguments/ranges.ts";
import { type CallTarget, InvalidArgumentError } from "../errors/client-errors.ts";

export function parentPath(path: string): string {
  const slash = path.lastIndexOf("/");
  return slash <= 0 ? "/" : path.slice(0, slash);
}

export function nodeName(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

/** Whether the path is `root` or below it. */
export function isWithin(path: string, root: string): boolean {
  return path === root || root === "/" || (path.startsWith(root) && path[root.length] === "/");
}

export function joinPath(parent: string, name: string): string {
  return parent === "/" ? `/${name}` : `${parent}/${name}`;
}

/** The ancestors of a path, top down, excluding the root and the path itself. */
export function ancestors(path: string): string[] {
  const found: string[] = [];
  for (let slash = path.indexOf("/", 1); slash !== -1; slash = path.indexOf("/", slash + 1)) {
    found.push(path.slice(0, slash));
  }
  return found;
}

/**
 * The prefixes that a sequential znode may have been created with. The sequence number has 10 characters, or 11 if it
 * is a large negative number.
 */
export function prefixesOf(sequential: string): readonly string[] {
  return [sequential.slice(0, -10), sequential.slice(0, -11)];
}

/**
 * Checks an absolute znode path against the server's rules (org.apache.zookeeper.common.PathUtils), so that an invalid
 * path fails before it is sent and the error names the rule.
 *
 * @throws InvalidArgumentError
 */
export function validatePath(path: string, op?: string): void {
  if (typeof path !== "string") throw new InvalidArgumentError(`path must be a string, got ${typeof path}`, { op });
  const rule = violatedPathRule(path);
  if (rule === undefined) return;
  throw new InvalidPathError(`path ${rule}, got ${describeValue(path)}`, { op, path });
}

/** Applications and their loggers see a plain InvalidArgumentError: the name is the same, and the field is private. */
export class InvalidPathError extends InvalidArgumentError {
  static override readonly name: string = InvalidArgumentError.name;
  readonly #problem: string;

  constructor(problem: string, details: QuorateErrorDetails) {
    super(`${problem}; encode keys with the znodePath tag`, details);
    this.#problem = redactUrls(problem);
  }

  /** The message for a person who has typed the path. The advice is for programs. */
  get messageWithoutAdvice(): string {
    // A copy, such as a redacting logger makes, has no private fields.
    return #problem in this ? this.#problem : (this as Error).message;
  }
}

/** @throws InvalidArgumentError unless `value` is a non-empty string without a slash */
export function checkPathComponent(name: string, value: string, context: CallTarget): void {
  if (typeof value !== "string" || value === "" || value.includes("/")) {
    throw invalidArgument(name, "a single path component", value, context);
  }
}

/** The path of a sequential create may end with a slash: the sequence number becomes the name. */
export function validateSequentialPath(path: string, op?: string): void {
  validatePath(typeof path === "string" && path.endsWith("/") ? `${path}0` : path, op);
}

/** Returns undefined if the path is valid. */
export function violatedPathRule(path: string): string | undefined {
  if (typical.test(path) || path === "/") return undefined;
  if (!path.startsWith("/")) return "must start with /";
  if (path.endsWith("/")) return "must not end with /";
  if (path.includes("//")) return "must not have an empty component";
  if (forbidden.test(path)) return "must not contain a character ZooKeeper forbids";
  if (relative.test(path)) return "must not have a relative component";
  return undefined;
}

const forbidden = /[\u0000-\u001f\u007f-\u009f\ud800-\uf8ff\ufff0-\uffff]/;
/** Matches only valid paths, and most of them, in one pass. */
const typical = /^(?:\/[\w-][\w.-]{0,255}){1,32}$/;
const relative = /\/\.{1,2}(?:\/|$)/;
