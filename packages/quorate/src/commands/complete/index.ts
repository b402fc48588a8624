import addCommands from "@bomb.sh/tab/commander";
import { joinPath } from "@quorate/core/internal";
import type { Command } from "commander";
import { moveOptionsAfterCommand } from "../../cli/common-options.ts";
import { type ConnectionOptions, connectOptionsOf } from "../../cli/connection.ts";
import { findInvocation, optionBefore } from "./called-command.ts";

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

/** Short, because the user is waiting after pressing Tab. */
const timeoutMs = 1500;
const maxCompletions = 500;

/**
 * Names that are safe to offer. Completion scripts pass candidates through `eval`, and any client that can create a
 * znode controls its name. The user must type other names in full.
 */
const safeName = /^[\w.%+@~=,-]+$/;

/**
 * Returns the znode paths that complete the last word. Returns none on a timeout or error, because completion must not
 * print messages.
 *
 * @param command the invoked command
 * @param words the words after the command name, ending with the incomplete word
 */
async function znodePaths(command: Command, words: readonly string[]): Promise<string[]> {
  const typed = words.at(-1) ?? "";
  if (!isArgument(command, words) || (typed !== "" && !typed.startsWith("/"))) return [];
  const parent = typed.slice(0, Math.max(1, typed.lastIndexOf("/"))) || "/";
  try {
    const names = await childrenOf(parent, optionsOf(command, words.slice(0, -1)));
    const paths = names.filter((name) => safeName.test(name)).map((name) => joinPath(parent, name));
    return paths
      .filter((path) => path.startsWith(typed))
      .sort()
      .slice(0, maxCompletions);
  } catch {
    return [];
  }
}

function isArgument(command: Command, words: readonly string[]): boolean {
  // The words after -- belong to the child command.
  return !words.includes("--") && optionBefore(command, words) === undefined;
}

/** Parses the options on the line, falling back to environment variables. */
function optionsOf(command: Command, words: readonly string[]): ConnectionOptions {
  command.parseOptions([...words]);
  for (const option of command.options) {
    const value = option.envVar === undefined ? undefined : process.env[option.envVar];
    const name = option.attributeName();
    const isGiven = command.getOptionValueSource(name) === "cli";
    if (value !== undefined && !isGiven) command.setOptionValueWithSource(name, value, "env");
  }
  return command.opts<ConnectionOptions>();
}

async function childrenOf(path: string, options: ConnectionOptions): Promise<readonly string[]> {
  const { connect } = await import("@quorate/core");
  const signal = timeoutSignal(timeoutMs);
  const callOptions = { connectTimeoutMs: timeoutMs, signal };
  const client = await connect(options.connect, { ...(await connectOptionsOf(options)), ...callOptions });
  try {
    return await client.children(path, { signal });
  } finally {
    await client.close({ timeoutMs: 100 });
  }
}

function timeoutSignal(afterMs: number): AbortSignal {
  const controller = new AbortController();
  setTimeout(() => controller.abort(), afterMs).unref();
  return controller.signal;
}
