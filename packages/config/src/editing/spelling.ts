import type { Span } from "@quorate/document";

/** Text that is written as it is, in place of a scalar or a key. A map with such a key is a `Map`. */
export class Verbatim {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** The parts of a scalar's text that its value lacks, and that matter to readers in other languages. */
export interface Spelling {
  /** The text for a copy of a stored scalar; undefined if the usual text means the same. */
  of(text: string, span: Span, value: unknown): string | undefined;
  /** The text of a new scalar in place of a stored one; undefined for the usual text. */
  replacing?(text: string, span: Span, value: unknown): string | undefined;
}
