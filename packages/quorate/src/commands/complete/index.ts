import addCommands from "@bomb.sh/tab/commander";
import type { Command } from "commander";
import { namesFirst } from "../../cli/common-options.ts";
import { calledBy } from "./called-command.ts";
import { znodePaths } from "./znode-paths.ts";

/**
 * Adds the command `complete`, which prints scripts for shells and answers their questions: commands, options, choices, and znodes of the
 * servers.
 *
 * @param words the words of the line to complete, the unfinished one last; undefined if there is no line to complete
 */
export async function addCompletion(program: Command, words: readonly string[] | undefined): Promise<void> {
  const completion = addCommands(program);
  if (words === undefined) return;
  const { command, names, rest } = calledBy(program, [...namesFirst(program, words.slice(0, -1)), ...words.slice(-1)]);
  const path = command.registeredArguments.find((argument) => argument.name() === "path");
  if (path === undefined) return;
  // The library takes its answers synchronously.
  const paths = await znodePaths(command, rest);
  completion.commands.get(names.join(" "))?.argument("path", (offer) => {
    for (const one of paths) offer(one, "");
  });
}

/** The script for bash calls a function of the package bash-completion. This one replaces it if that package is not loaded. */
export const bashPreamble: string = `if ! declare -F _get_comp_words_by_ref > /dev/null; then
  _get_comp_words_by_ref() {
    words=("\${COMP_WORDS[@]}")
    cword=$COMP_CWORD
    cur=\${COMP_WORDS[COMP_CWORD]}
    prev=\${COMP_WORDS[COMP_CWORD - 1]}
  }
fi`;
