import { getHeapStatistics } from "node:v8";
import { DecodedSize, decompress, type Format, type Invalid, utf8 } from "@quorate/core/internal";
import { isReference, isShared } from "../values.ts";
import { edit, type Path } from "./editor.ts";
import { EditError, inexactNumbers } from "./exact-numbers.ts";
import { differenceOf, isMap, isSame, type Members, member, partnersOf } from "./same.ts";
import { type Splice, spliced } from "./splices.ts";
import type { Syntax } from "./syntax.ts";

export const ambiguousInstance =
  "looks like the instance that it replaces, but would change the stored text; assign its stored form, such as a string";

/** An edited document and the value that readers will decode from it. */
export type Edited<Value> =
  | { readonly kind: "written"; readonly data: Uint8Array; readonly value: Value }
  /** The document already has the requested value. */
  | { readonly kind: "same" }
  | Invalid;

/**
 * Applies the differences between `current`, the value that the caller saw, and `next` to a document.
 *
 * @param data a valid document
 */
export async function edited<Value>(
  format: Format<Value>,
  syntax: Syntax,
  data: Uint8Array,
  current: Value,
  next: unknown,
): Promise<Edited<Value>> {
  // Editing keeps several copies of the value in memory, and the position of each part.
  const before = await format.decode(data, new DecodedSize(Math.floor(getHeapStatistics().heap_size_limit / 32)));
  if (before.kind === "invalid") return { ...before, reason: "unencodable" };
  if (before.kind !== "value") throw new TypeError("cannot edit an empty document");
  try {
    const after = await wantedDocument(format, syntax, before.value, current, next);
    if (after.kind !== "value") return after;
    if (isSame(before.value, after.value)) return { kind: "same" };
    let difference: Path = [];
    for (const keepsAliases of [true, false]) {
      const result = rewritten(syntax, decompress(data), before.value, after.value, keepsAliases);
      const reading = await format.decode(result);
      if (reading.kind === "missing") throw new EditError("would leave the document empty, which counts as missing");
      const found = reading.kind === "value" ? differenceOf(reading.value, after.value) : [];
      if (reading.kind === "value" && found === undefined) return await validated(format, reading.value, result);
      difference = found ?? [];
    }
    throw new EditError("would decode to a different value after the edit", difference);
  } catch (error) {
    const { message, path } = error instanceof EditError ? error : new EditError("cannot be edited in place");
    return { kind: "invalid", reason: "unencodable", issues: [{ message, path }] };
  }
}

async function validated<Value>(format: Format<Value>, decoded: unknown, data: Uint8Array): Promise<Edited<Value>> {
  const reading = await format.validate(decoded);
  if (reading.kind === "value") return { kind: "written", data, value: reading.value };
  return reading.kind === "invalid" ? reading : { kind: "same" };
}

/**
 * Determines the document value to write. A schema may transform the document, so the caller may have seen different
 * values. Parts that the caller did not change keep the document's own value, if that yields the requested result.
 * Otherwise `next` is taken as the whole document.
 */
async function wantedDocument<Value>(
  format: Format<Value>,
  syntax: Syntax,
  document: unknown,
  current: Value,
  next: unknown,
): Promise<{ readonly kind: "value"; readonly value: unknown } | Invalid> {
  const whole = merged(syntax, document, document, next);
  const partial = merged(syntax, document, current, next);
  const ofWhole = await format.validate(whole);
  if (!isSame(whole, partial)) {
    const ofPartial = await format.validate(partial);
    const isWanted = (value: unknown): boolean =>
      isResultOf(value, next) || (ofWhole.kind === "value" && isSame(value, ofWhole.value, "visible"));
    if (ofPartial.kind === "value" && isWanted(ofPartial.value)) return { kind: "value", value: partial };
  }
  return ofWhole.kind === "invalid" ? ofWhole : { kind: "value", value: whole };
}

/** Whether a schema's output matches a draft, in which the callback may have replaced instances with stored forms. */
function isResultOf(output: unknown, draft: unknown): boolean {
  const isInstance = (value: unknown): boolean => isReference(value) && isShared(value);
  if (isInstance(output) && draft !== undefined && !isInstance(draft)) return true;
  if (!(isMap(output) && isMap(draft)) && !(Array.isArray(output) && Array.isArray(draft))) {
    return isSame(output, draft, "visible");
  }
  const keys = new Set([...Object.keys(output), ...Object.keys(draft)]);
  return [...keys].every((key) => isResultOf(Reflect.get(output, key), Reflect.get(draft, key)));
}

function rewritten(
  syntax: Syntax,
  data: Uint8Array,
  before: unknown,
  after: unknown,
  keepsAliases: boolean,
): Uint8Array {
  const original = utf8(data);
  const lineEnd = original.includes("\r\n") ? "\r\n" : "\n";
  // Lines are easier to add and remove if all of them end with a line break.
  const lacksFinalLineEnd = !original.endsWith("\n");
  const text = lacksFinalLineEnd ? original + lineEnd : original;
  const step = /^(?: +|\t)(?=\S)/m.exec(text)?.[0] ?? "  ";
  const splices: Splice[] = [];
  const editing = { text, syntax, step, inexact: inexactNumbers(text), keepsAliases, splices };
  edit(editing, syntax.locate(text), before, after, []);
  const result = spliced(
    text,
    splices.map((splice) => ({ ...splice, text: splice.text.replaceAll(/\r?\n/g, lineEnd) })),
  );
  const document = lacksFinalLineEnd ? result.replace(/\r?\n$/, "") : result;
  return encodedLike(data, document);
}

/** Encodes the text with the same encoding and byte order mark as the previous document. */
function encodedLike(before: Uint8Array, text: string): Uint8Array {
  const [first, second] = before;
  if (first === 0xff && second === 0xfe) return Buffer.from(`\uFEFF${text}`, "utf16le");
  if (first === 0xfe && second === 0xff) return Buffer.from(`\uFEFF${text}`, "utf16le").swap16();
  return Buffer.from(first === 0xef && second === 0xbb ? `\uFEFF${text}` : text);
}

/**
 * Applies the changes between `current`, which may be a schema's output, and `next` to the document value. Parts that
 * are equal in both keep the document's value, because the document may contain more than the caller saw.
 *
 * @throws EditError for a value that the format cannot represent
 */
function merged(syntax: Syntax, document: unknown, current: unknown, next: unknown, path: Path = []): unknown {
  if (isSame(next, current) || isSame(next, document)) return document;
  if (isMap(document) && isMap(next)) return mergedMap(syntax, document, current, next, path);
  const isList = Array.isArray(document) && Array.isArray(next);
  const result = isList ? mergedList(syntax, document, current, next, path) : normalized(syntax, next, path);
  // The instances differ at most in private state. Writing them could replace a password with its redacted form.
  if (isSame(next, current, "visible") && !isSame(result, document)) {
    throw new EditError(ambiguousInstance, path);
  }
  return result;
}

function mergedList(syntax: Syntax, document: unknown[], current: unknown, next: unknown[], path: Path): unknown {
  const isInStep = Array.isArray(current) && current.length === document.length;
  const before: readonly unknown[] = isInStep ? current : document;
  const partners = partnersOf(before, next);
  return next.map((item: unknown, i) => {
    const partner = partners[i];
    if (partner === undefined) return normalized(syntax, item, [...path, i]) ?? null;
    return merged(syntax, document[partner], before[partner], item, [...path, i]);
  });
}

function mergedMap(syntax: Syntax, document: Members, current: unknown, next: Members, path: Path): unknown {
  const wasVisible = (key: string): boolean => isMap(current) && Object.hasOwn(current, key);
  const entries: [string, unknown][] = [];
  for (const [key, value] of Object.entries(document)) {
    const item = member(next, key);
    const before = wasVisible(key) ? member(current, key) : value;
    if (item !== undefined) entries.push([key, merged(syntax, value, before, item, [...path, key])]);
    else if (!wasVisible(key)) entries.push([key, value]);
  }
  for (const [key, item] of Object.entries(next)) {
    if (Object.hasOwn(document, key)) continue;
    // An unchanged schema default stays undefined, so it is not written to the document.
    entries.push([key, merged(syntax, undefined, member(current, key), item, [...path, key])]);
  }
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

/** The value as readers will decode it. */
function normalized(syntax: Syntax, value: unknown, path: Path): unknown {
  if (Array.isArray(value)) return value.map((item: unknown, i) => normalized(syntax, item, [...path, i]) ?? null);
  if (isMap(value) && typeof value["toJSON"] !== "function") {
    const entries = Object.entries(value).map(([key, item]): [string, unknown] => [
      key,
      normalized(syntax, item, [...path, key]),
    ]);
    return Object.fromEntries(entries.filter(([, item]) => item !== undefined));
  }
  try {
    return Object.is(value, -0) ? 0 : syntax.normalize(value);
  } catch {
    throw new EditError("cannot be written in this format", path);
  }
}
