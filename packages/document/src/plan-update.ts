/**
 * Computes the result of an `update()` or `edit()` on one znode, for configurations and shared values.
 *
 * @module
 */
import { isDeepStrictEqual, types } from "node:util";
import { getHeapStatistics } from "node:v8";
import { type Znode } from "@quorate/core";
import {
  copyOf,
  type DecodeResult,
  decompress,
  type EncodedValue,
  exceededLimit,
  findRoundedInteger,
  type Invalid,
  instancesIn,
  isPlainObject,
  isReference,
  isSameBytes,
  isShared,
  partsOf,
  roundedIntegersIn,
  treeOf,
} from "@quorate/core/internal";
import { type TypedValue } from "@quorate/core/recipe";
import { applyUpdate } from "./apply-update.ts";
import { hasEqualState, recordOrigins } from "./class-instances.ts";
import { editText, yieldIfLarge } from "./editing/edited.ts";
import { EditError, UnknownFormError } from "./editing/errors.ts";
import { isSame } from "./editing/same.ts";
import type { Syntax } from "./editing/syntax.ts";
import { Draft } from "./editing/update/draft.ts";
import { mergedDocument } from "./editing/update/merged-document.ts";
import { isUnchanged, type Part } from "./editing/update/parts.ts";
import { assertKeepsEntries } from "./write-checks.ts";

/** A value that was written, or that was stored already. */
export interface Changed<Value> {
  readonly value: Value;
  readonly stat: Pick<Znode["stat"], "version" | "mzxid" | "mtime">;
}

export type Plan<Value> =
  | { readonly kind: "write"; readonly written: EncodedValue<Value> }
  | ({ readonly kind: "keep" } & Changed<Value>);

/** The points in which the recipes differ. */
export interface UpdateRules {
  /** See `applyUpdate()`. Default true. */
  readonly keepsKind?: boolean;
  /** Whether a document that is exactly as the codec writes it is encoded again. That is faster than an edit. */
  readonly prefersEncoding?: boolean;
}

interface UpdateOptions<Value> extends UpdateRules {
  readonly op?: string;
  /** The znode as readers have it, if `typed` lacks their schema. */
  readonly readers?: Pick<TypedValue<Value>, "format">;
}

/**
 * Computes the result of an `update()`, which applies only the callback's changes to the stored value. With a syntax,
 * it also preserves the rest of the text. It reads the current value, and then lets `planMerge()` or `planReplacement()`
 * run the callback and compute the bytes.
 *
 * @param typed for `edit()`, it has no schema, and `planEdit()` validates the result afterwards
 * @returns the plan, and the value before the change
 * @throws the recipe's error for an invalid value, NoNodeError; errors of `change`
 */
export async function planUpdate<Value>(
  typed: TypedValue<Value>,
  syntax: Syntax | undefined,
  node: Znode | undefined,
  change: (draft: never) => unknown,
  { op = "update", keepsKind = true, prefersEncoding = false, readers = typed }: UpdateOptions<Value> = {},
): Promise<Plan<Value> & { readonly before: Value }> {
  const { format } = typed;
  const decoded = syntax !== undefined && format.hasSchema ? await format.decode(node?.data ?? null) : undefined;
  const { value, isStored } = await currentValue(typed, node, decoded, op);
  const kept = isStored && node !== undefined ? ({ kind: "keep", value, stat: node.stat } as const) : undefined;
  const data = (kept === undefined ? typed.fallbackData : node?.data) ?? new Uint8Array();
  let stored: DecodeResult<unknown> = { kind: "value", value };
  await yieldIfLarge(syntax && data);
  if (format.hasSchema) {
    // The schema may have mutated its input.
    stored = decoded?.kind === "value" ? decoded : await format.decode(data);
    await yieldIfLarge(syntax && data);
  }
  const editsText = syntax !== undefined && !(prefersEncoding && (await isAsEncoded(typed, data, stored)));
  if (editsText && stored.kind === "value") stored = exceededEditLimit(data, stored.value) ?? stored;

  // Instances cannot be copied, so the draft gets its own from a second decoding. No known syntax decodes any.
  const hasInstances = (syntax === undefined || format.hasSchema) && instancesIn(value).length > 0;
  let source = value;
  if (hasInstances) {
    const twin = (await typed.valueIn(node, op)).value;
    if (stored.kind === "value") for (const each of [value, twin]) recordOrigins(each, stored.value);
    source = withInstancesOf(value, twin) as Value;
  }
  let next: unknown;
  const runChange = async (draft: Value, linked?: Draft): Promise<unknown> => {
    const run = (): unknown => (linked === undefined ? change(draft as never) : linked.run(change));
    next = await applyUpdate(typed, node, draft, run, { keepsKind, op });
    // Check the limits first, because comparing and editing are recursive.
    const exceeded = exceededLimit(next);
    if (exceeded !== undefined) throw typed.invalidError("the value is invalid", exceeded, op);
    return next;
  };
  const base = { typed, node, op, data, value, source, hasInstances, kept, runChange };
  const plan = await (editsText || format.hasSchema
    ? planMerge(base, stored, syntax, editsText)
    : planReplacement(base, syntax !== undefined));
  const lost = plan.kind === "write" ? await readers.format.findLostBigint(next, plan.written.data, data) : undefined;
  if (lost !== undefined) throw typed.invalidError("the value is invalid", lost, op);
  return { ...plan, before: value };
}

/** Like `TypedValue.valueIn()`. If the document is decoded already, the schema gets a copy, which costs less than a parse. */
async function currentValue<Value>(
  typed: TypedValue<Value>,
  node: Znode | undefined,
  decoded: DecodeResult<unknown> | undefined,
  op: string,
): Promise<{ readonly value: Value; readonly isStored: boolean }> {
  if (decoded?.kind === "value") {
    const read = await typed.format.readDecoded(node?.data ?? null, { kind: "value", value: treeOf(decoded.value) });
    if (read.kind === "value") return { value: read.value, isStored: true };
  }
  return typed.valueIn(node, op);
}

/** The value that a plan starts from. */
interface Base<Value> {
  readonly typed: TypedValue<Value>;
  readonly node: Znode | undefined;
  readonly op: string;
  /** The stored data, or else the encoded fallback value. */
  readonly data: Uint8Array;
  readonly value: Value;
  /** The same value with its own instances, from which the draft is copied. */
  readonly source: Value;
  readonly hasInstances: boolean;
  /** The plan if nothing changes; undefined for the fallback value, which is not stored yet. */
  readonly kept: Plan<Value> | undefined;
  /** Runs the callback. */
  readonly runChange: (draft: Value, linked?: Draft) => Promise<unknown>;
}

/** Editing keeps several copies of the text and of the value in memory, and the position of each part. */
function exceededEditLimit(data: Uint8Array, value: unknown): Invalid | undefined {
  const maxBytes = Math.floor(getHeapStatistics().heap_size_limit / 32);
  return exceededLimit(decompress(data), maxBytes) ?? exceededLimit(value, maxBytes);
}

async function isAsEncoded<Value>(
  { format }: TypedValue<Value>,
  data: Uint8Array,
  stored: DecodeResult<unknown>,
): Promise<boolean> {
  // Only an edit of the text checks the numbers that may come from a rounded integer.
  if (stored.kind !== "value" || roundedIntegersIn(stored.value).length > 0) return false;
  try {
    return isSameBytes(Buffer.from(await format.codec.encode(stored.value)), decompress(data));
  } catch {
    // A document can have a number that the codec cannot write, such as 1e400.
    return false;
  }
}

/**
 * Encodes the callback's whole result. Without a schema, the draft is the stored value.
 *
 * @param isStable whether the codec is known to encode an unchanged value to the stored bytes
 */
async function planReplacement<Value>(base: Base<Value>, isStable: boolean): Promise<Plan<Value>> {
  const { typed, node, op, data, value, source, hasInstances, kept, runChange } = base;
  const next = await runChange(isStable ? treeOf(source) : copyOf(source));
  // Copies are equal even if the originals are from different realms.
  if (kept !== undefined && !isStable && hasEqualState(copyOf(next), copyOf(value), "draft")) {
    // A custom codec may encode private fields that no comparison can see.
    if (!hasInstances || isSameBytes(await bytesOf(typed, next), await bytesOf(typed, value))) return kept;
  }
  const written = await typed.encode(next, op);
  await assertKeepsEntries(typed, node, next, written, op, value);
  const isStoredAlready = kept !== undefined && isSameBytes(typed.format.packedLike(data, written.data), data);
  return isStoredAlready ? kept : { kind: "write", written };
}

/**
 * Applies the callback's changes to the stored value.
 *
 * @param editsText whether to edit only their text, instead of encoding the merged value
 */
async function planMerge<Value>(
  base: Base<Value>,
  storedResult: DecodeResult<unknown>,
  syntax: Syntax | undefined,
  editsText: boolean,
): Promise<Plan<Value>> {
  const { typed, node, op, data, value, source, kept, runChange } = base;
  const { format } = typed;
  const stored = storedResult.kind === "value" ? storedResult.value : undefined;
  const failure = (error: EditError): Error => {
    const issues = [{ message: error.message, path: error.path }];
    return typed.invalidError(summaryOf(error, op === "edit"), { kind: "invalid", reason: "unencodable", issues }, op);
  };
  if (syntax === undefined && !isPlainData(stored))
    throw failure(new UnknownFormError("the codec decodes instances, into which no change can be merged"));
  const draft = treeOf(source);
  if (storedResult.kind === "invalid") {
    const result = await runChange(draft);
    if (kept !== undefined && isSame(result, value)) return kept;
    throw typed.invalidError(uneditable, { ...storedResult, reason: "unencodable" }, op);
  }
  const linked = new Draft(stored, format.hasSchema ? value : stored, draft);
  const next = await runChange(draft, linked);
  if (kept !== undefined && isUntouched(linked.root, next)) return kept;
  const reject = async (error: unknown): Promise<never> => {
    // If set() would fail too, its error names the cause.
    if (!(error instanceof UnknownFormError) && format.codec.findIssue?.(next) !== undefined)
      await typed.encode(next, op);
    throw failure(error instanceof EditError ? error : new EditError("cannot be edited in place"));
  };
  const encodings = new Map<unknown, EncodedValue<Value>>();
  const read = async (document: unknown): Promise<DecodeResult<Value>> => {
    // A schema may mutate its input.
    if (editsText) return format.validate(treeOf(document, (leaf) => leaf));
    const result = await format.write(document);
    encodings.clear();
    if (result.kind === "value") encodings.set(document, result);
    return result;
  };
  const normalize = syntax && ((leaf: unknown): unknown => syntax.normalize(leaf));
  const target = { normalize, read: format.hasSchema ? read : undefined };
  const after = await mergedDocument(target, linked, next).catch(reject);
  if (after.kind === "invalid") throw invalidChange(typed, after, isUntouched(linked.root, stored), op);
  if (kept !== undefined && isSame(stored, after.value)) return kept;
  // A document with an integer that a number would round is always edited as text: see `isAsEncoded()`.
  if (editsText && format.hasSchema && format.codec.decodesBigints !== undefined) {
    // The merge has kept the stored bigints, so such a number was copied from the schema's output.
    const rounded = await findRoundedInteger(after.value, () => Promise.resolve(stored));
    if (rounded !== undefined) throw failure(new UnknownFormError(roundedInteger, rounded.path ?? []));
  }
  if (kept === undefined || syntax === undefined || !editsText) {
    const encoded = encodings.get(after.value) ?? (await typed.encode(after.value, op));
    // With a syntax, the merge has checked each written part.
    if (syntax === undefined) await assertKeepsEntries(typed, node, after.value, encoded, op, value);
    return { kind: "write", written: encoded };
  }
  const { data: text, decoded } = await editText(format, syntax, data, stored, after.value).catch(reject);
  return { kind: "write", written: unwrapOrThrow(typed, text, await format.readDecoded(text, decoded), op) };
}

function isUntouched(root: Part, next: unknown): boolean {
  try {
    return isUnchanged(root, next);
  } catch {
    // A circular output overflows the stack.
    return isDeepStrictEqual(next, root.output);
  }
}

/** @param isStoredForm whether the schema has left the stored value as it is */
function invalidChange<Value>(typed: TypedValue<Value>, invalid: Invalid, isStoredForm: boolean, op: string): Error {
  const advice = isStoredForm ? "" : `; if the schema's conversions or defaults are the cause, ${useEdit}`;
  return typed.invalidError(`the value is invalid${advice}`, invalid, op);
}

/** Dates and bytes are plain data. The content of a Map, a Set or another instance is hidden from a merge. */
function isPlainData(value: unknown): boolean {
  const isOpaque = (part: object): boolean => isShared(part) || types.isMap(part) || types.isSet(part);
  return ![...partsOf(value).keys()].some((part) => isReference(part) && isOpaque(part));
}

const uneditable = "cannot edit the document in place; replace it with set()";
const roundedInteger = "is the rounding of a stored integer beyond 2^53";
const useEdit = "change the stored form with edit()";

/** The start of the message for an error from merging or editing. */
function summaryOf(error: unknown, editsStoredForm: boolean): string {
  if (!(error instanceof UnknownFormError)) return uneditable;
  // The caller already uses edit(), so that advice would not help.
  if (editsStoredForm) return "the value is invalid";
  return `cannot tell what to store; ${useEdit}`;
}

/** @param result what readers get for the data */
export function unwrapOrThrow<Value>(
  typed: TypedValue<Value>,
  data: Uint8Array,
  result: DecodeResult<Value>,
  op: string,
): EncodedValue<Value> {
  if (result.kind === "missing") throw new TypeError("cannot edit an empty document");
  if (result.kind === "invalid") throw typed.invalidError("the value is invalid", result, op);
  return { data, value: result.value };
}

async function bytesOf<Value>(typed: TypedValue<Value>, value: unknown): Promise<Uint8Array | null> {
  const written = await typed.format.write(value);
  return written.kind === "value" ? written.data : null;
}

/**
 * The value with the instances of its twin, a second decoding of the same data. Where the two differ, as they do in a
 * default that the schema generates, the value's own part stays.
 */
function withInstancesOf(value: unknown, twin: unknown, around: readonly object[] = []): unknown {
  if (typeof value !== "object" || value === null || around.includes(value)) return value;
  if (hasEqualState(value, twin, "draft")) return twin;
  if (isShared(value)) return value;
  const part = (item: unknown, key: string | number): unknown =>
    withInstancesOf(item, Reflect.get(Object(twin) as object, key), [...around, value]);
  if (Array.isArray(value)) return value.map(part);
  if (!isPlainObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, part(item, key)]));
}
