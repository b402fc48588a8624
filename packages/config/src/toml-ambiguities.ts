import type { Span } from "@quorate/document";
import type { Ambiguity } from "./ambiguity.ts";

const reason = { problem: "a date that does not exist", remedy: "correct it, or quote it" };

/** Finds dates such as February 30, which `smol-toml` reads as a day in March, and which Java and Python reject. */
export function tomlAmbiguities(text: string, span: Span, keys: readonly string[] = []): Ambiguity[] {
  if (span.kind !== "scalar") {
    // Without list indexes, so that an item can move.
    return span.children.flatMap(({ key, span: inner }) =>
      tomlAmbiguities(text, inner, key === undefined ? keys : [...keys, key]),
    );
  }
  const source = text.slice(span.start, span.end);
  const [date, day] = /^\d{4}-\d\d-(\d\d)/.exec(source) ?? [];
  // oxlint-disable-next-line no-restricted-globals -- parses a stored date
  if (date === undefined || new Date(date).getUTCDate() === Number(day)) return [];
  return [{ ...reason, id: JSON.stringify([keys, source]), offset: span.start }];
}
