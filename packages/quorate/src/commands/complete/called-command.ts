import type { Command, Option } from "commander";

export interface Called {
  readonly command: Command;
  readonly names: readonly string[];
  /** The words after the command's name, the unfinished one last. */
  readonly rest: readonly string[];
}

/** Finds the command that an unfinished line calls. */
export function calledBy(command: Command, words: readonly string[], names: readonly string[] = []): Called {
  const [word, ...rest] = words;
  const sub = rest.length === 0 ? undefined : command.commands.find((one) => one.name() === word);
  return sub === undefined ? { command, names, rest: words } : calledBy(sub, rest, [...names, sub.name()]);
}

/** The option whose value the user is typing; undefined if the word is no option's value. */
export function optionBefore({ options }: Command, words: readonly string[]): Option | undefined {
  const previous = words.at(-2);
  const option = options.find(({ short, long }) => previous === short || previous === long);
  return option?.isBoolean() === true ? undefined : option;
}
