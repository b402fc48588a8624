import { quoteShownWord } from "./command-line.ts";
import type { AdvisedCommand, Problem } from "./view.ts";

export type Advice = Problem["advice"];

/** A command of `quorate`, from its arguments. Several commands form a pipeline. */
export function command(...pipeline: AdvisedCommand["pipeline"]): AdvisedCommand {
  return { pipeline };
}

/** The line for a POSIX shell. `prefix` precedes the arguments of each command: the program and its options. */
export function commandLine({ pipeline }: AdvisedCommand, prefix: readonly string[]): string {
  return pipeline.map((words) => [...prefix, ...words].map(quoteShownWord).join(" ")).join(" | ");
}

/** The advice for a terminal, with each command in quotes. */
export function adviceText(advice: Advice, prefixOf: (command: AdvisedCommand) => readonly string[]): string {
  return advice.map((part) => (typeof part === "string" ? part : `'${commandLine(part, prefixOf(part))}'`)).join("");
}
