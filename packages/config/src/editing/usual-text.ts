import { isRecord } from "@quorate/core/internal";
import type { Spelling } from "./spelling.ts";
import { findParts, isCollection, type StoredPart } from "./stored-parts.ts";
import { isSwitchWord, isTypedWord } from "./yaml-spelling.ts";

/** Recognizes the values that have the usual text wherever they come from, and so need no search for their origin. */
export class UsualText {
  /** Any value may have had a tag, or may replace a value with one. */
  readonly hasTags: boolean;
  #hasTypedKeys = false;
  /** The stored scalars that have another text in at least one place. */
  readonly #spelled = new Set<unknown>();

  constructor(text: string, spelling: Spelling, root: StoredPart) {
    const tagged = findParts(root, (value, child) => {
      const span = child.span.target ?? child.span;
      this.#hasTypedKeys ||= child.keyText !== undefined;
      if (span.tag !== undefined) return true;
      if (isCollection(value) || spelling.of(text, span, value) === undefined) return false;
      // A bigint equals its number.
      this.#spelled.add(typeof value === "bigint" ? Number(value) : value);
      return false;
    });
    this.hasTags = tagged.length > 0;
  }

  /** Whether the value has the usual text in all its scalars and keys. */
  fits(value: unknown): boolean {
    if (this.hasTags) return false;
    if (Array.isArray(value)) return value.every((item) => this.fits(item));
    if (isRecord(value))
      return Object.keys(value).every((key) => !(this.#hasTypedKeys && isTypedWord(key)) && this.fits(value[key]));
    const isSimple = value === null || (typeof value !== "object" && typeof value !== "bigint");
    // A switch also takes its text from the one that it replaces.
    return isSimple && !isSwitchWord(value) && !this.#spelled.has(value);
  }
}
