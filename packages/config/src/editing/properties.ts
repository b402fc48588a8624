import { type Child, type Syntax, scalarAt } from "@quorate/document";

type DotProperties = typeof import("dot-properties");

export function propertiesSyntax({ Pair, parseLines, stringify }: DotProperties): Syntax {
  const pairsOf = (text: string): Child[] =>
    parseLines(text, true).flatMap((line) => {
      if (!(line instanceof Pair)) return [];
      const [start, keyEnd, valueStart, end] = line.range as [number, number, number, number];
      const value = scalarAt(valueStart, end);
      // A key without a separator cannot take a value, so its whole line is rewritten.
      return [{ key: line.key, start, end, span: keyEnd < valueStart ? value : { ...value, layout: "block" } }];
    });
  /** Escapes characters if the neighbouring text does: Java reads `\u00fc` in any encoding, but `ü` in only one. */
  const written = (key: string, value: string, sign: string, sibling: string): string => {
    const line = stringify([[key, value]], { latin1: false, lineWidth: null, keySep: sign });
    if (/[^\0-\x7f]/.test(sibling)) return line;
    return line.replaceAll(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
  };
  return {
    hasComments: false,
    locate: (text) => ({
      start: 0,
      end: text.length,
      kind: "map",
      layout: "block",
      children: pairsOf(text),
      insertAt: { at: text.length },
    }),
    normalize: (value) => {
      if (value === undefined) return undefined;
      if (value === null || typeof value === "object" || typeof value === "function")
        throw new TypeError("a property must be a string, number or boolean");
      return String(value as string | number | boolean);
    },
    inline: (value, { like = "" }) => written("", value as string, "", like),
    name: (key) => key,
    lines: (key = "", value, _parent, { sibling = "" }) => {
      const [pair] = parseLines(sibling, true);
      const sign = pair instanceof Pair ? pair.separator(sibling) : undefined;
      return written(key, value as string, sign?.trim() ? sign : " = ", sibling);
    },
  };
}
