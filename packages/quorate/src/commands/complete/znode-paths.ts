import type { Command } from "commander";
import { type ConnectionOptions, connectOptionsOf } from "../../cli/connection.ts";
import { childPath } from "../../cli/subtree.ts";
import { optionBefore } from "./called-command.ts";

/** The user has pressed a key and waits. */
const boundMs = 1500;
const offeredAtMost = 500;

/**
 * The names that a shell may offer. Its scripts pass the words through `eval`, and anyone who may create a znode chooses its name. The user
 * has to type names with any other character.
 */
const harmless = /^[\w.%+@~=,-]+$/;

/**
 * Finds the znodes that could complete the last word, as far as a server answers in time. There are none on any failure: a key press is no
 * place for messages.
 *
 * @param command the called command
 * @param words the words after it on the line, the unfinished one last
 */
export async function znodePaths(command: Command, words: readonly string[]): Promise<string[]> {
  const typed = words.at(-1) ?? "";
  if (!isArgument(command, words) || (typed !== "" && !typed.startsWith("/"))) return [];
  const parent = typed.slice(0, Math.max(1, typed.lastIndexOf("/"))) || "/";
  try {
    const names = await childrenOf(parent, optionsOf(command, words.slice(0, -1)));
    const paths = names.filter((name) => harmless.test(name)).map((name) => childPath(parent, name));
    return paths
      .filter((path) => path.startsWith(typed))
      .sort()
      .slice(0, offeredAtMost);
  } catch {
    return [];
  }
}

function isArgument(command: Command, words: readonly string[]): boolean {
  // After -- comes a command of the user's own.
  return !words.includes("--") && optionBefore(command, words) === undefined;
}

/** Takes the options on the line, or else those of the environment. */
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
  const signal = aborted(boundMs);
  const callOptions = { connectTimeoutMs: boundMs, signal };
  const client = await connect(options.connect, { ...(await connectOptionsOf(options)), ...callOptions });
  try {
    return await client.children(path, { signal });
  } finally {
    await client.close({ timeoutMs: 100 });
  }
}

function aborted(afterMs: number): AbortSignal {
  const controller = new AbortController();
  setTimeout(() => controller.abort(), afterMs).unref();
  return controller.signal;
}
