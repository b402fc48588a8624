import type { Client } from "@quorate/core";
import { quoteWord } from "@quorate/inspector/parts";
import type { Command } from "commander";
import { safeLine } from "../../cli/safe-text.ts";
import { findInvocation, optionBefore } from "../complete/called-command.ts";
import { scanLine, translateZkCli } from "./words.ts";

/** Short, because the user is waiting after pressing Tab. */
const timeoutMs = 1500;

export interface CompletionContext {
  /** Undefined before the first connection. */
  readonly client: Client | undefined;
  /** Builds the program, loading only the command that the words invoke. */
  readonly programFor: (words: readonly string[]) => Promise<Command>;
  /** Resolves a relative path to an absolute one. */
  readonly resolved: (path: string) => string;
}

/**
 * Returns the completions for the end of the line, and the last word as typed. Returns none on any error, because
 * completion must not print messages.
 */
export async function completions(
  line: string,
  context: CompletionContext,
): Promise<[offered: string[], typed: string]> {
  const { words, last } = scanLine(line);
  const typed = line.slice(last.start);
  try {
    const before = words.length === 0 ? [] : translateZkCli(words);
    const { texts, appendsSpace } = await candidatesFor([...before, last.text], context);
    const fitting = texts.filter((text) => text.startsWith(last.text)).sort();
    const end = appendsSpace && fitting.length === 1 ? " " : "";
    return [fitting.map((text) => quoteWord(text) + end), typed];
  } catch {
    return [[], typed];
  }
}

interface Candidates {
  readonly texts: readonly string[];
  /** Whether to append a space. A znode path gets none, because a child's name may follow. */
  readonly appendsSpace: boolean;
}

async function candidatesFor(words: readonly string[], context: CompletionContext): Promise<Candidates> {
  const { command, rest } = findInvocation(await context.programFor(words), words);
  const typed = rest.at(-1) ?? "";
  const whole = (texts: readonly string[]): Candidates => ({ texts, appendsSpace: true });
  // The words after -- belong to the child command.
  if (rest.slice(0, -1).includes("--")) return whole([]);
  const option = optionBefore(command, rest);
  if (option !== undefined) return whole(option.argChoices ?? []);
  if (typed.startsWith("-")) return whole(command.options.flatMap(({ long, hidden }) => (hidden ? [] : (long ?? []))));
  const isPath = command.registeredArguments.some((argument) => argument.name() === "path");
  const names = command.commands.map((one) => one.name());
  // `schedule` takes either a subcommand or a path.
  if (names.length > 0 && (!isPath || names.some((name) => name.startsWith(typed)))) return whole(names);
  return { texts: isPath ? await znodesAt(typed, context) : [], appendsSpace: false };
}

/** Lists the children of the path up to the last slash, keeping that prefix as typed. */
async function znodesAt(typed: string, { client, resolved }: CompletionContext): Promise<readonly string[]> {
  const parent = typed.slice(0, typed.lastIndexOf("/") + 1);
  const names = (await client?.children(resolved(parent), { timeoutMs })) ?? [];
  // Skip names with characters that are unsafe to print.
  return names.filter((name) => safeLine(name) === name).map((name) => `${parent}${name}`);
}
