import { parseExactJson, stringifyExactJson } from "@quorate/core/internal";
import { Reader } from "./brackets.ts";
import type { Syntax } from "./syntax.ts";

const string = /"[^"\\]*(?:\\.[^"\\]*)*"/y;
const notation = {
  blank: /\s*/y,
  scalar: new RegExp(`${string.source}|[^\\s,\\]}]+`, "y"),
  name: string,
  sign: ":",
  keysOf: (name: string) => [JSON.parse(name) as string],
} as const;

export const json: Syntax = {
  hasComments: false,
  locate: (text) => new Reader(text, notation).value(),
  normalize: (value) => {
    if (typeof value === "number" && !Number.isFinite(value))
      throw new TypeError("JSON cannot represent NaN or Infinity");
    if (value === undefined || typeof value === "function" || typeof value === "symbol") return undefined;
    return typeof value === "bigint" ? value : parseExactJson(stringifyExactJson(value));
  },
  inline: (value, { indentation, step, like }) => {
    const wasInLine = like !== undefined && /^[[{]\s*[^\s\]}][^\n]*$/.test(like);
    if (indentation === undefined || wasInLine) return stringifyExactJson(value);
    return stringifyExactJson(value, step).replaceAll("\n", () => `\n${indentation}`);
  },
  name: (key) => `${JSON.stringify(key)}: `,
  lines: () => {
    throw new TypeError("JSON has no block layout");
  },
};
