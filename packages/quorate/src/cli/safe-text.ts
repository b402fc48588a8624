/**
 * Characters that could move the cursor, change colours or reverse the direction of text: C0, DEL, C1, and Unicode's
 * bidirectional controls.
 */
const unsafe = /[\u0000-\u001f\u007f-\u009f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;

function escapeCharacter(character: string): string {
  const code = character.codePointAt(0) ?? 0;
  return code < 0x100 ? `\\x${code.toString(16).padStart(2, "0")}` : `\\u${code.toString(16).padStart(4, "0")}`;
}

/** Escapes untrusted text for one line of a terminal. */
export function safeLine(text: string): string {
  return text.replace(unsafe, escapeCharacter);
}

/** Escapes untrusted text for a terminal, keeping newlines and tabs. */
export function safeText(text: string): string {
  return text.replace(unsafe, (character) =>
    character === "\n" || character === "\t" ? character : escapeCharacter(character),
  );
}
