/** Escapes a word, so that a POSIX shell parses it back unchanged. */
export function quoteWord(word: string): string {
  return word.replace(/[^\w.%+@~=,:/-]/gu, "\\$&");
}

/**
 * Like `quoteWord()`, for a command that is shown. A page or terminal would escape an invisible character in a way that
 * a shell reads as another word, so `printf` produces its bytes.
 */
export function quoteShownWord(word: string): string {
  return quoteWord(word).replace(/\\([\p{Zl}\p{Zp}\p{Bidi_Control}])/gu, (_, character: string) => {
    const bytes = Array.from(new TextEncoder().encode(character), (byte) => `\\\\${byte.toString(8)}`);
    return `"$(printf ${bytes.join("")})"`;
  });
}
