import { decompress, type Format, utf8 } from "@quorate/core/internal";
import { edit, type Path } from "./editor.ts";
import { EditError } from "./errors.ts";
import { inexactNumbers } from "./exact-numbers.ts";
import { differenceOf } from "./same.ts";
import { type Splice, spliced } from "./splices.ts";
import type { Syntax } from "./syntax.ts";

/**
 * Edits a document that decodes to `before` so that it decodes to `after`.
 *
 * @throws EditError
 */
export async function edited(
  format: Format<unknown>,
  syntax: Syntax,
  data: Uint8Array,
  before: unknown,
  after: unknown,
): Promise<Uint8Array> {
  let difference: Path = [];
  for (const keepsAliases of [true, false]) {
    const result = rewritten(syntax, decompress(data), before, after, keepsAliases);
    const reading = await format.decode(result);
    if (reading.kind === "missing") throw new EditError("would leave the document empty, which counts as missing");
    const found = reading.kind === "value" ? differenceOf(reading.value, after) : [];
    if (found === undefined) return result;
    difference = found;
  }
  throw new EditError("would decode to a different value after the edit", difference);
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
