import { types } from "node:util";
import { InvalidArgumentError } from "../errors/client-errors.ts";
import { ignorableOptions, safetyOptions } from "./foreign-options.ts";

interface Subject {
  readonly op: string;
  readonly path?: string | undefined;
}

/** The options that a call takes. {@link defineOptions} and {@link defineCallOptions} make it. */
export interface OptionNames<Options extends object> {
  readonly names: NameTable<Options>;
  /** Whether `signal` and `timeoutMs` are among them. */
  readonly isBounded: boolean;
  /** Whether callers may pass on objects that they made for other calls. */
  readonly isShared: boolean;
}

/** The compiler refuses a table that lacks an option or has one too many. */
type NameTable<Options extends object> = { readonly [Name in keyof Options]-?: true };

/** The options of a constructor, or of another one-time setup. */
export function defineOptions<Options extends object>(names: NameTable<Options>): OptionNames<Options> {
  return { names, isBounded: false, isShared: false };
}

/**
 * The options of a call with bounds. Programs make one object of options and pass it on from call to call, so a call with a bound also accepts the
 * options of other calls, except safety options that it would have to ignore: see `foreign-options.ts`.
 */
export function defineCallOptions<Options extends object>(names: NameTable<Options>): OptionNames<Options> {
  return { names, isBounded: "signal" in names && "timeoutMs" in names, isShared: true };
}

/** For calls that take `signal` and `timeoutMs` alone. */
export const callOptionNames: OptionNames<{ readonly signal?: unknown; readonly timeoutMs?: unknown }> =
  defineCallOptions({
    signal: true,
    timeoutMs: true,
  });

/** For iterations, which take a `signal` alone. */
export const signalOptionNames: OptionNames<{ readonly signal?: unknown }> = defineCallOptions({ signal: true });

/**
 * Checks options for callers without a type checker. It accepts undefined values. Inherited properties and the fields of class instances have purposes
 * of their own, so it checks them only for safety options such as `version`.
 *
 * @throws InvalidArgumentError if the options are not an object, and on an option that the call does not have
 */
export function checkOptions(options: object, known: OptionNames<object>, context: Subject): void {
  checkObject(options, context);
  if (!isPlain(options)) {
    checkInstance(options, known, context);
    return;
  }
  for (const name in options) {
    // Nearly every read passes here, and this line is several times as quick as the table.
    if (known.isBounded && (name === "signal" || name === "timeoutMs")) continue;
    if ((known.names as Fields)[name] !== true) checkForeign(options, name, known, context);
    else if (isRemembered(options, name)) usedOptions.set(options, [...(usedOptions.get(options) ?? []), name]);
  }
}

type Fields = Readonly<Record<string, unknown>>;

/**
 * For each options object with a bound, the options that a call has used. They have had their effect, so later calls accept that object: `set()` after
 * `create()` with its `acl`, or the client's calls within a custom recipe. This never applies to the condition of a write.
 */
const usedOptions = new WeakMap<object, readonly string[]>();

function isRemembered(options: object, name: string): boolean {
  const { signal, timeoutMs } = options as Fields;
  if ((signal ?? timeoutMs) === undefined || ignorableOptions.has(name)) return false;
  return safetyOptions.get(name)?.isCondition !== true && !wasUsed(options, name);
}

function wasUsed(options: object, name: string): boolean {
  return usedOptions.get(options)?.includes(name) === true;
}

/**
 * @throws InvalidArgumentError
 */
export function checkObject(options: unknown, context: Subject): void {
  if (typeof options === "object" && options !== null) return;
  throw new InvalidArgumentError(
    `the options of ${context.op} are not an object but ${options === null ? "null" : typeof options}`,
    context,
  );
}

function checkForeign(options: object, name: string, known: OptionNames<object>, context: Subject): void {
  if ((options as Fields)[name] === undefined) return;
  const safety = safetyOptions.get(name);
  if (safety === undefined && !Object.hasOwn(options, name)) return;
  const isIgnorable = ignorableOptions.has(name) || safety?.isIrrelevantTo(context.op) || wasUsed(options, name);
  if (isIgnorable && known.isShared && (known === callOptionNames || hasBound(options, known))) return;
  throw unknownOption(name, known, context);
}

/** Reads each safety option by name, because `for...in` skips the getters of a class. */
function checkInstance(options: object, known: OptionNames<object>, context: Subject): void {
  for (const [name, { matches, isIrrelevantTo }] of safetyOptions) {
    if (name in known.names || isIrrelevantTo(context.op)) continue;
    if (matches((options as Fields)[name])) throw unknownOption(name, known, context);
  }
}

function unknownOption(name: string, known: OptionNames<object>, { op, path }: Subject): InvalidArgumentError {
  const names = Object.keys(known.names);
  const nearest = nearestName(name, names);
  const help = nearest === undefined ? `it takes ${names.join(", ")}` : `did you mean ${nearest}?`;
  return new InvalidArgumentError(`${op} has no option ${describeValue(name)}: ${help}`, { op, path });
}

/** Checks the prototype, not the constructor: plain objects may come from another realm. */
function isPlain(options: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(options);
  return prototype === Object.prototype || prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Whether the options hold a bound that the call takes. */
function hasBound(options: object, { names }: OptionNames<object>): boolean {
  return ["signal", "timeoutMs"].some((bound) => bound in options && bound in names);
}

/**
 * @throws InvalidArgumentError
 */
export function checkedFlag(name: string, value: boolean | undefined, context: Subject): boolean {
  if (value === undefined || typeof value === "boolean") return value ?? false;
  throw new InvalidArgumentError(`${name} ${describeValue(value)} is not a boolean`, context);
}

/** Enough of a value to recognise it by. Do not pass values that may hold secrets. */
export function describeValue(value: unknown): string {
  if (typeof value === "object" && value !== null) return "an object";
  const text = typeof value === "string" ? JSON.stringify(value) : String(value);
  return text.length <= maxShown ? text : `${text.slice(0, maxShown)}... (${text.length} characters)`;
}

const maxShown = 200;

/** The most likely intended name: it differs by case, by a missing or extra part, or by a few letters. */
function nearestName(name: string, known: readonly string[]): string | undefined {
  const wanted = name.toLowerCase();
  let nearest: string | undefined;
  let least = Number.POSITIVE_INFINITY;
  for (const candidate of known) {
    const other = candidate.toLowerCase();
    const isPart = wanted.length >= 3 && (other.includes(wanted) || wanted.includes(other));
    const edits = distance(wanted, other);
    if (edits >= least || (!isPart && edits > Math.max(wanted.length, other.length) / 3)) continue;
    nearest = candidate;
    least = edits;
  }
  return nearest;
}

/** The Levenshtein distance: the number of letters to add, remove or replace. */
function distance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, index) => index);
  for (let line = 0; line < a.length; line++) {
    const next = [line + 1];
    for (let index = 0; index < b.length; index++) {
      const replaced = (row[index] as number) + (a[line] === b[index] ? 0 : 1);
      next.push(Math.min(replaced, (row[index + 1] as number) + 1, (next[index] as number) + 1));
    }
    row = next;
  }
  return row[b.length] as number;
}

/** A znode's content: bytes, text sent as UTF-8, or none. */
export type Data = Uint8Array | string | null | undefined;

/**
 * @throws InvalidArgumentError
 */
export function bytesOf(data: Data, context: { readonly op: string; readonly path?: string }): Uint8Array | null {
  if (data === null || data === undefined) return null;
  if (typeof data === "string") return Buffer.from(data);
  if (types.isUint8Array(data)) return data;
  throw new InvalidArgumentError(`data is neither a Uint8Array nor a string nor null but ${typeof data}`, context);
}

/**
 * -1, the default, matches any version.
 *
 * @throws InvalidArgumentError
 */
export function checkedVersion(
  version: number | undefined,
  context: { readonly op: string; readonly path?: string },
): number {
  if (version === undefined) return -1;
  if (!Number.isInteger(version) || version < -1 || version > 2 ** 31 - 1) {
    throw new InvalidArgumentError(`version ${describeValue(version)} is not a whole number from -1 up`, context);
  }
  return version;
}

/**
 * Checks an absolute znode path by the server's rules (org.apache.zookeeper.common.PathUtils), so that a bad path fails at once and the error names
 * the offence.
 *
 * @throws InvalidArgumentError
 */
export function validatePath(path: string, op?: string): void {
  if (typeof path !== "string") throw new InvalidArgumentError(`path is not a string but ${typeof path}`, { op });
  const offence = pathOffence(path);
  if (offence !== undefined) {
    throw new InvalidArgumentError(`path ${describeValue(path)} ${offence}`, { op, path });
  }
}

/** The path of a sequential create may end with a slash: the sequence number becomes the name. */
export function validateSequentialPath(path: string, op?: string): void {
  validatePath(typeof path === "string" && path.endsWith("/") ? `${path}0` : path, op);
}

function pathOffence(path: string): string | undefined {
  if (path === "/") return undefined;
  if (!path.startsWith("/")) return "does not start with /";
  if (path.endsWith("/")) return "ends with /";
  if (path.includes("//")) return "has an empty component";
  if (forbidden.test(path)) return "contains a character ZooKeeper forbids";
  if (relative.test(path)) return "has a relative component";
  return undefined;
}

const forbidden = /[\u0000-\u001f\u007f-\u009f\ud800-\uf8ff\ufff0-\uffff]/;
const relative = /\/\.{1,2}(?:\/|$)/;
