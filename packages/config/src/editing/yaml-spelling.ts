import { EditError, type Span } from "@quorate/document";
import type { Spelling } from "./spelling.ts";

/** YAML 1.1 reads these as booleans, and YAML 1.2 as strings. */
const switchWord = /^(?:on|On|ON|off|Off|OFF|yes|Yes|YES|no|No|NO)$/;

export const isSwitchWord = (value: unknown): boolean => typeof value === "string" && switchWord.test(value);

/** Whether some reader may take this unquoted text for a number, a date, a boolean or null. */
export function isTypedWord(text: string): boolean {
  return /^(?:[-+]?\.?\d[\w.:+ -]*|[-+]?\.(?:inf|nan)|[yn~=]|on|off|yes|no|true|false|null)$/i.test(text);
}

/** A tag without a value is usually a password that lacks its quotes, which an edit must be able to correct. */
export function hasOwnType(tag: string, isEmpty: boolean): boolean {
  return !isEmpty && !/^!(?:!(?:str|int|float|bool|null|map|seq))?$/.test(tag);
}

/** @param write formats a string on one line, in the style of `like` */
export function yamlSpelling(write: (value: string, like: string) => string): Spelling {
  return {
    of: (text, span, value) => {
      const source = sourceOf(text, span);
      const isPortable = /^(?:[\w.+/~=-](?:[\w.+/~=: -]*)|"[^\r\n]*"|'[^\r\n]*')$/.test(source);
      if (span.tag === undefined) {
        const isUsual = typeof value === "string" ? !isTypedWord(source) : source === String(value);
        return isUsual || !isPortable ? undefined : source;
      }
      if (isPortable) return `${span.tag} ${source}`;
      if (typeof value === "string") return `${span.tag} ${write(value, source)}`;
      if (span.hasOwnType === true) throw new EditError("would lose its tag");
      return undefined;
    },
    replacing: (text, span, value) => {
      if (typeof value !== "string" || span.kind !== "scalar") return undefined;
      const source = sourceOf(text, span);
      if (span.tag === undefined) return switchWord.test(source) && switchWord.test(value) ? value : undefined;
      const isString = span.tag === "!!str" || (span.hasOwnType === true && !/^!!(?:binary|timestamp)$/.test(span.tag));
      return isString ? `${span.tag} ${write(value, source)}` : undefined;
    },
  };
}

function sourceOf(text: string, { start, end }: Span): string {
  return text.slice(start, end).replace(/^!\S*\s*/, "");
}

/** Puts `---` before an empty collection. Otherwise the document would count as JSON from then on. */
export function withDocumentStart(text: string): string {
  const [, comments, brackets] = /^((?:[ \t]*(?:#.*)?\r?\n)*)[ \t]*(\{\s*\}|\[\s*\])(?=\s*$|\s+#)/.exec(text) ?? [];
  if (comments === undefined || brackets === undefined) return text;
  return `${comments}---${text.includes("\r\n") ? "\r\n" : "\n"}${text.slice(comments.length).trimStart()}`;
}
