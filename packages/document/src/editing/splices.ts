import type { Extent } from "./syntax.ts";

/** Text that replaces other text. */
export interface Splice extends Extent {
  readonly text: string;
  /** Whether it starts a section. Other insertions at the same offset must come before it. */
  readonly isSection?: boolean | undefined;
}

/** Applies all splices together, to the text between `start` and `end`. Their offsets refer to the original text. */
export function spliced(text: string, splices: readonly Splice[], start = 0, end: number = text.length): string {
  const parts: string[] = [];
  let at = start;
  // If one splice inserts where another begins, the insertion comes first.
  const inOrder = splices.toSorted(
    (a, b) => a.start - b.start || a.end - b.end || Number(a.isSection ?? false) - Number(b.isSection ?? false),
  );
  for (const splice of inOrder) {
    if (splice.start < at) throw new RangeError("two splices overlap");
    parts.push(text.slice(at, splice.start), splice.text);
    at = splice.end;
  }
  parts.push(text.slice(at, end));
  return parts.join("");
}

export function lineBegin(text: string, at: number): number {
  return at === 0 ? 0 : text.lastIndexOf("\n", at - 1) + 1;
}

export function lineAfter(text: string, at: number): number {
  const end = text.indexOf("\n", at);
  return end === -1 ? text.length : end + 1;
}

/** Whether only whitespace precedes this offset on its line. */
export function beginsLine(text: string, at: number): boolean {
  return text.slice(lineBegin(text, at), at).trim() === "";
}

/** The whitespace that aligns a new line with this offset. */
export function marginOf(text: string, at: number): string {
  return text.slice(lineBegin(text, at), at).replaceAll(/[^\t ]/g, " ");
}

/** The indentation of the line that contains this offset; undefined for a single-line document. */
export function marginAt(text: string, at: number): string | undefined {
  if (!text.trim().includes("\n")) return undefined;
  return /^[\t ]*/.exec(text.slice(lineBegin(text, at), at))?.[0];
}

/** The rest of the line, if it is a comment or whitespace. */
export function commentAfter(text: string, at: number): string {
  return /^[ \t]*(?:#[^\r\n]*)?(?=[\r\n]|$)/.exec(text.slice(at, lineAfter(text, at)))?.[0] ?? "";
}
