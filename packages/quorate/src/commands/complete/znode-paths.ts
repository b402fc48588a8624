import type { Command } from "commander";
import { type ConnectionOptions, connectOptionsOf } from "../../cli/connection.ts";
import { childPath } from "../../cli/subtree.ts";
import { optionBefore } from "./called-command.ts";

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
export async function znodePaths(command: Command, words: readonly string[]): Promise<string[]> {
  const typed = words.at(-1) ?? "";
  if (!isArgument(command, words) || (typed !== "" && !typed.startsWith("/"))) return [];
  const parent = typed.slice(0, Math.max(1, typed.lastIndexOf("/"))) || "/";
  try {
    const names = await childrenOf(parent, optionsOf(command, words.slice(0, -1)));
    const paths = names.filter((name) => safeName.test(name)).map((name) => childPath(parent, name));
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
