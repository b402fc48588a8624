import { getHeapStatistics } from "node:v8";
import { DecodedSize, decompress, type Format, type Invalid, utf8 } from "@quorate/core/internal";
import { edit, type Path } from "./editor.ts";
import { EditRefusal, inexactNumbers } from "./exact-numbers.ts";
import { differenceOf, isMap, isSame, type Members, member, partnersOf } from "./same.ts";
import { type Splice, spliced } from "./splices.ts";
import type { Syntax } from "./syntax.ts";

/** An edited document and the value that a reader gets from it. */
export type Edited<Value> =
  | { readonly kind: "written"; readonly data: Uint8Array; readonly value: Value }
  /** The document has the wanted value already. */
  | { readonly kind: "same" }
  | Invalid;

/**
 * Applies the differences between the shown value and the next one to a document.
 *
 * @param data the document, which is valid
 */
export async function edited<Value>(
  format: Format<Value>,
  syntax: Syntax,
  data: Uint8Array,
  shown: Value,
  next: unknown,
): Promise<Edited<Value>> {
  // Editing holds several copies of the value and the position of each part.
  const before = await format.decode(data, new DecodedSize(Math.floor(getHeapStatistics().heap_size_limit / 32)));
  if (before.kind === "invalid") return { ...before, reason: "unencodable" };
  if (before.kind !== "value") throw new TypeError("not a valid document");
  try {
    const after = await wantedDocument(format, syntax, before.value, shown, next);
    if (after.kind !== "value") return after;
    if (isSame(before.value, after.value)) return { kind: "same" };
    let difference: Path = [];
    for (const isInheriting of [true, false]) {
      const result = rewritten(syntax, decompress(data), before.value, after.value, isInheriting);
      const reading = await format.decode(result);
      if (reading.kind === "missing") throw new EditRefusal("would leave nothing, which reads as no value");
      const found = reading.kind === "value" ? differenceOf(reading.value, after.value) : [];
      if (reading.kind === "value" && found === undefined) return await fitting(format, reading.value, result);
      difference = found ?? [];
    }
    throw new EditRefusal("would not be read as it has to be after this change", difference);
  } catch (error) {
    const { message, path } = error instanceof EditRefusal ? error : new EditRefusal("cannot be changed in its place");
    return { kind: "invalid", reason: "unencodable", issues: [{ message, path }] };
  }
}

async function fitting<Value>(format: Format<Value>, decoded: unknown, data: Uint8Array): Promise<Edited<Value>> {
  const reading = await format.validate(decoded);
  if (reading.kind === "value") return { kind: "written", data, value: reading.value };
  return reading.kind === "invalid" ? reading : { kind: "same" };
}

/**
 * Finds the document to write. A schema may show another value than the document has. Parts that the caller left as shown keep the document's
 * own value, if that gives the wanted result. Otherwise the next value counts as a whole document.
 */
async function wantedDocument<Value>(
  format: Format<Value>,
  syntax: Syntax,
  document: unknown,
  shown: Value,
  next: unknown,
): Promise<{ readonly kind: "value"; readonly value: unknown } | Invalid> {
  const whole = merged(syntax, document, document, next);
  const partial = merged(syntax, document, shown, next);
  const ofWhole = await format.validate(whole);
  if (!isSame(whole, partial)) {
    const ofPartial = await format.validate(partial);
    const isWanted = (value: unknown): boolean =>
      isSame(value, next) || (ofWhole.kind === "value" && isSame(value, ofWhole.value));
    if (ofPartial.kind === "value" && isWanted(ofPartial.value)) return { kind: "value", value: partial };
  }
  return ofWhole.kind === "invalid" ? ofWhole : { kind: "value", value: whole };
}

function rewritten(
  syntax: Syntax,
  data: Uint8Array,
  before: unknown,
  after: unknown,
  isInheriting: boolean,
): Uint8Array {
  const original = utf8(data);
  const lineEnd = original.includes("\r\n") ? "\r\n" : "\n";
  // Lines are easier to add and to remove if all of them have an end.
  const isOpen = !original.endsWith("\n");
  const text = isOpen ? original + lineEnd : original;
  const step = /^(?: +|\t)(?=\S)/m.exec(text)?.[0] ?? "  ";
  const splices: Splice[] = [];
  const editing = { text, syntax, step, inexact: inexactNumbers(text), isInheriting, splices };
  edit(editing, syntax.locate(text), before, after, []);
  const result = spliced(
    text,
    splices.map((splice) => ({ ...splice, text: splice.text.replaceAll(/\r?\n/g, lineEnd) })),
  );
  const document = isOpen ? result.replace(/\r?\n$/, "") : result;
  return encodedLike(data, document);
}

/** Encodes the text like the document before, with its byte order mark. */
function encodedLike(before: Uint8Array, text: string): Uint8Array {
  const [first, second] = before;
  if (first === 0xff && second === 0xfe) return Buffer.from(`\uFEFF${text}`, "utf16le");
  if (first === 0xfe && second === 0xff) return Buffer.from(`\uFEFF${text}`, "utf16le").swap16();
  return Buffer.from(first === 0xef && second === 0xbb ? `\uFEFF${text}` : text);
}

/**
 * The document with the changes between the shown value, which a schema may have made, and the next one. Parts that are equal in both stay as
 * the document has them, because the document may hold more than was shown.
 *
 * @throws EditRefusal for a value that the format does not have
 */
function merged(syntax: Syntax, document: unknown, shown: unknown, next: unknown, path: Path = []): unknown {
  if (isSame(next, shown) || isSame(next, document)) return document;
  if (isMap(document) && isMap(next)) return mergedMap(syntax, document, shown, next, path);
  if (!Array.isArray(document) || !Array.isArray(next)) return settled(syntax, next, path);
  const isInStep = Array.isArray(shown) && shown.length === document.length;
  const before: readonly unknown[] = isInStep ? shown : document;
  const partners = partnersOf(before, next);
  return next.map((item: unknown, i) => {
    const partner = partners[i];
    if (partner === undefined) return settled(syntax, item, [...path, i]) ?? null;
    return merged(syntax, document[partner], before[partner], item, [...path, i]);
  });
}

function mergedMap(syntax: Syntax, document: Members, shown: unknown, next: Members, path: Path): unknown {
  const wasShown = (key: string): boolean => isMap(shown) && Object.hasOwn(shown, key);
  const entries: [string, unknown][] = [];
  for (const [key, value] of Object.entries(document)) {
    const item = member(next, key);
    const before = wasShown(key) ? member(shown, key) : value;
    if (item !== undefined) entries.push([key, merged(syntax, value, before, item, [...path, key])]);
    else if (!wasShown(key)) entries.push([key, value]);
  }
  for (const [key, item] of Object.entries(next)) {
    // An unchanged default of the schema is no part of the document.
    if (Object.hasOwn(document, key) || (wasShown(key) && isSame(item, member(shown, key)))) continue;
    entries.push([key, settled(syntax, item, [...path, key])]);
  }
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

/** The value as a reader gets it. */
function settled(syntax: Syntax, value: unknown, path: Path): unknown {
  if (Array.isArray(value)) return value.map((item: unknown, i) => settled(syntax, item, [...path, i]) ?? null);
  if (isMap(value) && typeof value["toJSON"] !== "function") {
    const entries = Object.entries(value).map(([key, item]): [string, unknown] => [
      key,
      settled(syntax, item, [...path, key]),
    ]);
    return Object.fromEntries(entries.filter(([, item]) => item !== undefined));
  }
  try {
    return Object.is(value, -0) ? 0 : syntax.settle(value);
  } catch {
    throw new EditRefusal("cannot be written in this format", path);
  }
}
