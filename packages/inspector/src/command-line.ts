/** The key by which `quorate ui` passes its connection options to `createInspector()`. */
export const commandOptions: unique symbol = Symbol.for("quorate.inspector.command-options");

/** Escapes a word, so that a POSIX shell parses it back unchanged. */
export function quoteWord(word: string): string {
  return word.replace(/[^\w.%+@~=,:/-]/gu, "\\$&");
}
