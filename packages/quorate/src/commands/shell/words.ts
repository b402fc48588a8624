import { UsageError } from "../../cli/exit-status.ts";

interface Word {
  /** The word without its quotes. */
  readonly text: string;
  /** Position of the word in the line. */
  readonly start: number;
}

export interface ScannedLine {
  /** The words that a space follows. */
  readonly words: readonly string[];
  /** The word at the end of the line; empty after a space. */
  readonly last: Word;
  /** Whether a quote is not closed, or nothing follows a backslash. */
  readonly isOpen: boolean;
}

/** Splits a line as POSIX shells do: quotes, backslashes and comments. It expands nothing. */
export function scanned(line: string): ScannedLine {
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
  const { words, last, isOpen } = scanned(line);
  if (isOpen) throw new UsageError("a quote is not closed, or nothing follows a backslash");
  return last.start < line.length ? [...words, last.text] : words;
}

/** Quotes a word, so that it is read unchanged. */
export function quoted(word: string): string {
  return word.replace(/[^\w.%+@~=,:/-]/gu, "\\$&");
}

/** Commands of ZooKeeper's own command line, with their names here. */
const otherNames: Readonly<Record<string, readonly string[]>> = {
  deleteall: ["delete", "--recursive"],
  rmr: ["delete", "--recursive"],
  getAcl: ["acl"],
  exit: ["quit"],
};

/** Options of those commands that have other names here. */
const otherOptions: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  ls: { "-s": "--long" },
  set: { "-v": "--version" },
  delete: { "-v": "--version" },
  create: { "-c": "--container" },
};

const advice: Readonly<Record<string, string>> = {
  setAcl: "acl <path> --set <acl>",
  addWatch: "watch <path>, until Ctrl-C",
  removewatches: "Ctrl-C ends a watch",
  connect: "quit, and quorate shell --connect <servers>",
  close: "quit",
  history: "the arrow keys bring earlier lines back",
  redo: "the arrow keys bring earlier lines back",
};

/**
 * Translates commands that people know from `zkCli.sh` into those of this program.
 *
 * @throws UsageError that names the command here, if there is no translation
 */
export function translated(words: readonly string[]): readonly string[] {
  const [name = "", ...rest] = words;
  if (Object.hasOwn(advice, name)) throw new UsageError(`there is no ${name} here: ${advice[name]}`);
  const [known = name, ...added] = (Object.hasOwn(otherNames, name) && otherNames[name]) || [name];
  const options = otherOptions[known] ?? {};
  return [known, ...added, ...rest.map((word) => (Object.hasOwn(options, word) ? (options[word] ?? word) : word))];
}
