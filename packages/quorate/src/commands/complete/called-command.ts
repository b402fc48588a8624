import type { Command, Option } from "commander";

export interface Invocation {
  readonly command: Command;
  readonly names: readonly string[];
  /** The words after the command name. The last one is incomplete. */
  readonly rest: readonly string[];
}

/** Finds the command that a partial line invokes. */
export function findInvocation(command: Command, words: readonly string[], names: readonly string[] = []): Invocation {
  const [word, ...rest] = words;
  const sub = rest.length === 0 ? undefined : command.commands.find((one) => one.name() === word);
  return sub === undefined ? { command, names, rest: words } : findInvocation(sub, rest, [...names, sub.name()]);
}

/** Returns the option whose value is being typed, if any. */
export function optionBefore({ options }: Command, words: readonly string[]): Option | undefined {
  const previous = words.at(-2);
  const option = options.find(({ short, long }) => previous === short || previous === long);
  return option?.isBoolean() === true ? undefined : option;
}
