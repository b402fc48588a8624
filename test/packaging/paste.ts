import { isInstalled } from "../../scripts/environment/packages.mjs";
import { codeBlock } from "../docs/documents.ts";
import { runIn } from "./consumer.ts";

/** The lines of an `sh` block, exactly as a reader copies them. */
export const commandsOf = (name: string): string[] => codeBlock(name, "sh").code.trim().split("\n");

export const hasZsh = isInstalled("zsh");

/**
 * As `runIn`, for lines that are pasted at the prompt of a zsh without startup files, where `#` starts no comment.
 * Stops at the first failure. Uses sh if zsh is not installed.
 */
export function paste(cwd: string, environment: NodeJS.ProcessEnv, lines: readonly string[]): Promise<string> {
  // The line editor and job control would take over the terminal in which the tests run.
  const shell = hasZsh ? "zsh --interactive --no-rcs --no-zle --no-monitor" : "sh";
  return runIn(cwd, environment, "sh", "-c", `printf '%s\\n' "$@" | ${shell} -e`, "sh", ...lines);
}
