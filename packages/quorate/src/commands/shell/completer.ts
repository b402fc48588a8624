import type { Client } from "@quorate/core";
import type { Command } from "commander";
import { safeLine } from "../../cli/safe-text.ts";
import { calledBy, optionBefore } from "../complete/called-command.ts";
import { quoted, scanned, translated } from "./words.ts";

/** The user has pressed a key and waits. */
const boundMs = 1500;

export interface Completing {
  /** Undefined before the first connection. */
  readonly client: Client | undefined;
  /** The program as far as these words need it. */
  readonly programFor: (words: readonly string[]) => Promise<Command>;
  /** Resolves a typed path to a full one. */
  readonly resolved: (path: string) => string;
}

/**
 * Finds the words that could complete the end of the line, and returns them with the last word as it was typed. There are none on any
 * failure: a key press is no place for messages.
 */
export async function completions(line: string, completing: Completing): Promise<[offered: string[], typed: string]> {
  const { words, last } = scanned(line);
  const typed = line.slice(last.start);
  try {
    const before = words.length === 0 ? [] : translated(words);
    const { texts, isWhole } = await offeredFor([...before, last.text], completing);
    const fitting = texts.filter((text) => text.startsWith(last.text)).sort();
    const end = isWhole && fitting.length === 1 ? " " : "";
    return [fitting.map((text) => quoted(text) + end), typed];
  } catch {
    return [[], typed];
  }
}

interface Offer {
  readonly texts: readonly string[];
  /** Whether another word follows. After a znode its children may follow instead. */
  readonly isWhole: boolean;
}

async function offeredFor(words: readonly string[], completing: Completing): Promise<Offer> {
  const { command, rest } = calledBy(await completing.programFor(words), words);
  const typed = rest.at(-1) ?? "";
  const whole = (texts: readonly string[]): Offer => ({ texts, isWhole: true });
  // After -- comes a command of the user's own.
  if (rest.slice(0, -1).includes("--")) return whole([]);
  const option = optionBefore(command, rest);
  if (option !== undefined) return whole(option.argChoices ?? []);
  if (typed.startsWith("-")) return whole(command.options.flatMap(({ long, hidden }) => (hidden ? [] : (long ?? []))));
  if (command.commands.length > 0) return whole(command.commands.map((one) => one.name()));
  const isPath = command.registeredArguments.some((argument) => argument.name() === "path");
  return { texts: isPath ? await znodesAt(typed, completing) : [], isWhole: false };
}

/** The children of the path before the last slash. The offers keep that path as it was typed. */
async function znodesAt(typed: string, { client, resolved }: Completing): Promise<readonly string[]> {
  const parent = typed.slice(0, typed.lastIndexOf("/") + 1);
  const names = (await client?.children(resolved(parent), { timeoutMs: boundMs })) ?? [];
  // The user has to type names that a terminal would not show as they are.
  return names.filter((name) => safeLine(name) === name).map((name) => `${parent}${name}`);
}
