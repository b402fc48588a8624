import addCommands from "@bomb.sh/tab/commander";
import { joinPath } from "@quorate/core/internal";
import type { Command } from "commander";
import { moveOptionsAfterCommand } from "../../cli/common-options.ts";
import { type ConnectionOptions, connectOptionsOf } from "../../cli/connection.ts";
import { findInvocation, optionBefore } from "./called-command.ts";

/**
 * Adds the `complete` command, which prints completion scripts and serves their requests for commands, options, choices,
 * znode paths and instance ids.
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
  const option = optionBefore(command, rest)?.name();
  const isId = command.name() === "services" && (option === "drain" || option === "enable");
  if (!isId && !command.registeredArguments.some((argument) => argument.name() === "path")) return;
  // The completion library needs its candidates synchronously, so fetch them first. Completion must not print errors.
  const found = await (isId ? instanceIds : znodePaths)(command, rest).catch(() => []);
  const matches = found.filter((one) => one.startsWith(rest.at(-1) ?? "")).sort();
  const offerAll = (offer: (value: string, description: string) => void): void => {
    for (const one of matches.slice(0, maxCompletions)) offer(one, "");
  };
  if (isId) completion.commands.get("services")?.option(option, "", offerAll);
  else completion.commands.get(names.join(" "))?.argument("path", offerAll);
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
 * Returns the znode paths in the directory of the last word.
 *
 * @param command the invoked command
 * @param words the words after the command name, ending with the incomplete word
 */
async function znodePaths(command: Command, words: readonly string[]): Promise<string[]> {
  const typed = words.at(-1) ?? "";
  if (!isArgument(command, words) || (typed !== "" && !typed.startsWith("/"))) return [];
  const parent = typed.slice(0, Math.max(1, typed.lastIndexOf("/"))) || "/";
  const names = await childrenOf(parent, optionsOf(command, words.slice(0, -1)));
  return names.map((name) => joinPath(parent, name));
}

/** Returns the ids of the service that the line names. Its last two words are the option and the incomplete id. */
async function instanceIds(command: Command, words: readonly string[]): Promise<readonly string[]> {
  const [name] = command.parseOptions(words.slice(0, -2)).operands;
  return name === undefined ? [] : childrenOf(joinPath(command.getOptionValue("base"), name), optionsOf(command, []));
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
    return (await client.children(path, { signal })).filter((name) => safeName.test(name));
  } finally {
    await client.close({ timeoutMs: 100 });
  }
}

function timeoutSignal(afterMs: number): AbortSignal {
  const controller = new AbortController();
  setTimeout(() => controller.abort(), afterMs).unref();
  return controller.signal;
}
