import addCommands from "@bomb.sh/tab/commander";
import type { Command } from "commander";
import { moveOptionsAfterCommand } from "../../cli/common-options.ts";
import { findInvocation } from "./called-command.ts";
import { znodePaths } from "./znode-paths.ts";

/**
 * Adds the `complete` command, which prints completion scripts and serves their requests for commands, options, choices
 * and znode paths.
 *
 * @param words the line to complete, ending with the incomplete word, or undefined if this is not a completion request
 */
export async function addCompletion(program: Command, words: readonly string[] | undefined): Promise<void> {
  const completion = addCommands(program);
  if (words === undefined) return;
  const { command, names, rest } = findInvocation(program, [
    ...moveOptionsAfterCommand(program, words.slice(0, -1)),
    ...words.slice(-1),
  ]);
  const path = command.registeredArguments.find((argument) => argument.name() === "path");
  if (path === undefined) return;
  // The completion library needs its candidates synchronously, so fetch them first.
  const paths = await znodePaths(command, rest);
  completion.commands.get(names.join(" "))?.argument("path", (offer) => {
    for (const one of paths) offer(one, "");
  });
}

/**
 * The bash script calls a function from the bash-completion package. This is a fallback for when that package is not
 * loaded.
 */
export const bashPreamble: string = `if ! declare -F _get_comp_words_by_ref > /dev/null; then
  _get_comp_words_by_ref() {
    words=("\${COMP_WORDS[@]}")
    cword=$COMP_CWORD
    cur=\${COMP_WORDS[COMP_CWORD]}
    prev=\${COMP_WORDS[COMP_CWORD - 1]}
  }
fi`;
