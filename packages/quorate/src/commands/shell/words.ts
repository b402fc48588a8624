import { UsageError } from "../../cli/exit-status.ts";

interface Word {
  /** The word without its quotes. */
  readonly text: string;
  /** Position of the word in the line. */
  readonly start: number;
}

export interface ScannedLine {
  /** The complete words, each followed by a space. */
  readonly words: readonly string[];
  /** The word at the end of the line; empty after a space. */
  readonly last: Word;
  /** Whether the line has an unterminated quote or a trailing backslash. */
  readonly isOpen: boolean;
}

/** Splits a line as POSIX shells do: quotes, backslashes and comments. It expands nothing. */
export function scanLine(line: string): ScannedLine {
  const words: string[] = [];
  let text: string | undefined;
  let start = line.length;
  let quote = "";
  for (let at = 0; at < line.length; at++) {
    const character = line.charAt(at);
    const next = line.charAt(at + 1);
    if (quote === "" && /\s/.test(character)) {
      if (text !== undefined) words.push(text);
      text = undefined;
      continue;
    }
    if (quote === "" && text === undefined && character === "#") break;
    if (text === undefined) start = at;
    text ??= "";
    if (character === quote) quote = "";
    else if (quote === "" && /['"]/.test(character)) quote = character;
    else if (character !== "\\" || quote === "'" || (quote === '"' && !/["\\$`]/.test(next))) text += character;
    else if (next === "") quote = character;
    else text += line.charAt(++at);
  }
  return { words, last: { text: text ?? "", start: text === undefined ? line.length : start }, isOpen: quote !== "" };
}

/** @throws UsageError */
export function wordsOf(line: string): readonly string[] {
  const { words, last, isOpen } = scanLine(line);
  if (isOpen) throw new UsageError("unterminated quote or trailing backslash");
  return last.start < line.length ? [...words, last.text] : words;
}

/** zkCli.sh commands and their equivalents. */
const otherNames: Readonly<Record<string, readonly string[]>> = {
  deleteall: ["delete", "--recursive"],
  rmr: ["delete", "--recursive"],
  getAcl: ["acl"],
  exit: ["quit"],
};

/** zkCli.sh options and their equivalents. */
const otherOptions: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  ls: { "-s": "--long" },
  set: { "-v": "--version" },
  delete: { "-v": "--version" },
  create: { "-c": "--container" },
};

const advice: Readonly<Record<string, string>> = {
  setAcl: "use acl <path> --set <acl>",
  addWatch: "use watch <path>",
  removewatches: "press Ctrl-C to stop a watch",
  connect: "quit, then run quorate shell --connect <servers>",
  close: "use quit",
  history: "use the arrow keys to recall earlier lines",
  redo: "use the arrow keys to recall earlier lines",
};

/**
 * Translates zkCli.sh commands and options.
 *
 * @throws UsageError that suggests an alternative, if the command has no direct equivalent
 */
export function translateZkCli(words: readonly string[]): readonly string[] {
  const [name = "", ...rest] = words;
  if (Object.hasOwn(advice, name)) throw new UsageError(`${name} is not supported; ${advice[name]}`);
  const [known = name, ...added] = (Object.hasOwn(otherNames, name) && otherNames[name]) || [name];
  const options = otherOptions[known] ?? {};
  return [known, ...added, ...rest.map((word) => (Object.hasOwn(options, word) ? (options[word] ?? word) : word))];
}
