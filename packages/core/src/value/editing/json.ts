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
    const text = JSON.stringify(value) as string | undefined;
    return text === undefined ? undefined : (JSON.parse(text) as unknown);
  },
  inline: (value, { indentation, step, like }) => {
    const wasInLine = like !== undefined && /^[[{]\s*[^\s\]}][^\n]*$/.test(like);
    if (indentation === undefined || wasInLine) return JSON.stringify(value);
    return JSON.stringify(value, undefined, step).replaceAll("\n", () => `\n${indentation}`);
  },
  name: (key) => `${JSON.stringify(key)}: `,
  lines: () => {
    throw new TypeError("JSON has no block layout");
  },
};
