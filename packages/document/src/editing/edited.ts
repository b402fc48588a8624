import { type DecodeResult, decompress, nextImmediate, utf8, withShortIntegers } from "@quorate/core/internal";
import { type Format } from "@quorate/core/recipe";
import { edit, type Path, type Strategy } from "./editor.ts";
import { EditError } from "./errors.ts";
import { inexactNumbers } from "./exact-numbers.ts";
import { differenceOf } from "./same.ts";
import { type Splice, spliced } from "./splices.ts";
import type { Span, Syntax } from "./syntax.ts";

/**
 * In order of preference. In YAML, a block string can absorb the comments or blank lines after it, and moved text can
 * put an alias before its anchor.
 */
const strategies: readonly Strategy[] = [true, false].flatMap((movesText) =>
  [false, true].flatMap((quotesLines) =>
    [true, false].map((keepsAliases) => ({ movesText, quotesLines, keepsAliases })),
  ),
);

const largeDocumentBytes = 32 * 1024;

/** An edit parses its document repeatedly. Without a heartbeat in between, a large one could cost the session. */
export async function yieldIfLarge(data: Uint8Array | null | undefined): Promise<void> {
  if (data && decompress(data).length > largeDocumentBytes) await nextImmediate();
}

/**
 * Edits a document that decodes to `before` so that it decodes to `after`.
 *
 * @returns the new document, and what it decodes to
 * @throws EditError
 */
export async function editText(
  format: Format<unknown>,
  syntax: Syntax,
  data: Uint8Array,
  before: unknown,
  after: unknown,
): Promise<{ readonly data: Uint8Array; readonly decoded: DecodeResult<unknown> }> {
  const tried = new Set<string>();
  let [cause, difference]: [string | undefined, Path] = [undefined, []];
  for (const strategy of strategies) {
    await yieldIfLarge(data);
    const result = rewritten(syntax, decompress(data), before, after, strategy);
    const text = utf8(result);
    if (tried.has(text)) continue;
    tried.add(text);
    await yieldIfLarge(result);
    const reading = await format.decode(result);
    await yieldIfLarge(result);
    const found = reading.kind === "value" ? differenceInDigits(reading.value, after) : [];
    if (found === undefined) return { data: result, decoded: reading };
    difference = found;
    cause = reading.kind === "value" ? aliasCause(text, syntax.locate(text), found) : syntax.brokenAlias?.(text);
  }
  throw new EditError(cause ?? "would decode to a different value after the edit", difference);
}

/** A bigint can be read back as a number with the same digits. */
function differenceInDigits(reading: unknown, expected: unknown): Path | undefined {
  return differenceOf(reading, expected) && differenceOf(withShortIntegers(reading), withShortIntegers(expected));
}

/** Names the alias that supplies the value at the path, directly or through a merge key. */
function aliasCause(text: string, span: Span, [key, ...rest]: Path): string | undefined {
  const own = span.children.find((child, i) => (child.key ?? i) === key);
  if (own !== undefined) return aliasCause(text, own.span, rest);
  const source = (span.kind === "map" && span.children.find((child) => child.key === undefined)?.span) || span;
  const candidates = source.kind === "list" ? source.children.map((child) => child.span) : [source];
  const names = candidates.flatMap(({ isAlias, start, end }) => (isAlias === true ? text.slice(start, end) : []));
  return names.length === 0
    ? undefined
    : `comes from the alias ${names.join(" or ")}, and must change together with its anchor`;
}

function rewritten(syntax: Syntax, data: Uint8Array, before: unknown, after: unknown, strategy: Strategy): Uint8Array {
  const original = utf8(data);
  const lineEnd = original.includes("\r\n") ? "\r\n" : "\n";
  // Lines are easier to add and remove if all of them end with a line break.
  const lacksFinalLineEnd = !original.endsWith("\n");
  const text = lacksFinalLineEnd ? original + lineEnd : original;
  const step = /^(?: +|\t)(?=\S)/m.exec(text)?.[0] ?? "  ";
  const splices: Splice[] = [];
  const root = syntax.locate(text);
  const documentSyntax = { ...syntax, ...syntax.overridesFor?.(text, root) };
  const source = syntax.sourceText?.(text, root, before, after, strategy.movesText);
  const editing = { text, source, syntax: documentSyntax, step, inexact: inexactNumbers(text), ...strategy, splices };
  edit(editing, root, before, after, []);
  const result = spliced(
    text,
    splices.map((splice) => ({ ...splice, text: splice.text.replaceAll(/\r?\n/g, lineEnd) })),
  );
  const finished = documentSyntax.finish?.(result) ?? result;
  const document = lacksFinalLineEnd ? finished.replace(/\r?\n$/, "") : finished;
  // An empty znode counts as missing.
  return encodedLike(data, document || lineEnd);
}

/** Encodes the text with the same encoding and byte order mark as the previous document. */
function encodedLike(before: Uint8Array, text: string): Uint8Array {
  const [first, second] = before;
  if (first === 0xff && second === 0xfe) return Buffer.from(`\uFEFF${text}`, "utf16le");
  if (first === 0xfe && second === 0xff) return Buffer.from(`\uFEFF${text}`, "utf16le").swap16();
  return Buffer.from(first === 0xef && second === 0xbb ? `\uFEFF${text}` : text);
}
