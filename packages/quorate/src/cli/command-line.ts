import { quoteShownWord } from "@quorate/inspector/parts";
import type { Command } from "commander";
import { givenOptions } from "./common-options.ts";
import { enclosingShell } from "./enclosing-shell.ts";

/** A line for the user to run next, with the servers and identity of this command. */
export function commandLine(command: Command, args: readonly string[]): string {
  const words = [...(enclosingShell.getStore() ? [] : ["quorate"]), ...args, ...givenOptions(command)];
  return words.map(quoteShownWord).join(" ");
}
