import type { JSX } from "preact";

/** Control characters other than tabs and line feeds, and the characters that change the direction of text. */
const invisible = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;

/** A payload, a reason or an error. Invisible characters are escaped, so that the text cannot appear to be another. */
export function UserText({ text }: { readonly text: string }): JSX.Element {
  const escaped = text.replace(invisible, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`);
  return <bdi class="user-text">{escaped}</bdi>;
}
