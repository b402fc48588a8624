import type { Client } from "@quorate/core";
import { Command } from "commander";
import { addConnectionOptions, addOutputOptions } from "./common-options.ts";
import { type ConnectionOptions, withClient } from "./connection.ts";
import { CommandError, ExitStatus, statusOfError } from "./exit-status.ts";
import { Interrupt } from "./interrupt.ts";
import { parseDuration, showTyped } from "./option-values.ts";
import { messageOf, Output } from "./output.ts";

/** The options of every command. */
export interface CommonOptions {
  readonly json?: true;
  readonly quiet?: true;
}

/** One call of a command. */
export interface Run {
  readonly out: Output;
  /** Aborts on Ctrl-C and similar signals. The command then has to release everything that it holds, but not to set the exit status. */
  readonly signal: AbortSignal;
  readonly interrupt: Interrupt;
}

/** The exit status; none means success. */
export type Ended = Promise<number | void>;

export interface CommandText {
  readonly name: string;
  /** Arguments in commander's syntax: `<path>`, `[path]`. */
  readonly arguments?: readonly (readonly [syntax: string, description: string, parse?: (text: string) => unknown])[];
  readonly summary: string;
  /** Facts beyond the summary. */
  readonly details?: string;
  readonly examples: readonly Example[];
}

/** A command that needs no server. */
export function plainCommand(text: CommandText): Command {
  const command = new Command(text.name).summary(text.summary);
  command.description(text.details === undefined ? `${text.summary}.` : `${text.summary}.\n\n${text.details}`);
  for (const [syntax, description, parse] of text.arguments ?? []) {
    const argument = command.createArgument(syntax, description);
    command.addArgument(parse === undefined ? argument : argument.argParser(parse));
  }
  return addOutputOptions(addExamples(command, text.examples));
}

/** A command that talks to servers; `configure` adds its own options, which come before those of the connection. */
export function serverCommand(text: CommandText, configure: (command: Command) => Command = (same) => same): Command {
  return addConnectionOptions(configure(plainCommand(text)), parseDuration);
}

/** Gives a command its action. */
// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- commander leaves both untyped: each command names the types it declared
export function doing<Args extends readonly unknown[], Options extends object = CommonOptions>(
  command: Command,
  body: (run: Run, args: Args, options: Options & CommonOptions) => Ended,
): Command {
  for (const option of command.options) showTyped(option);
  return command.action(async () => {
    const options = command.opts<Options & CommonOptions>();
    const args = command.processedArgs as unknown as Args;
    process.exitCode = await execute(options, async (run) => {
      // Wrong paths have to fail before anything connects.
      await checkPaths(command);
      return body(run, args, options);
    });
  });
}

/**
 * Gives a command its action with a client, which is connected before it and closed after it. The output treats the whole action as a wait
 * for the servers' answers. An action that waits for something else says so itself, by `progress()` or `endless()`.
 */
// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- commander leaves both untyped: each command names the types it declared
export function doingConnected<Args extends readonly unknown[], Options extends object = CommonOptions>(
  command: Command,
  body: (run: Run & { readonly client: Client }, args: Args, options: Options & ConnectionOptions) => Ended,
): Command {
  return doing<Args, Options & ConnectionOptions>(command, (run, args, options) =>
    withClient(run, options, (client) =>
      run.out.progress(`waiting for an answer from ${options.connect}`, () => body({ ...run, client }, args, options)),
    ),
  );
}

/** @throws InvalidArgumentError */
async function checkPaths({ registeredArguments, processedArgs }: Command): Promise<void> {
  for (const [index, argument] of registeredArguments.entries()) {
    const value: unknown = processedArgs[index];
    if (argument.name() !== "path" || typeof value !== "string") continue;
    const { validatePath } = await import("@quorate/core/recipe");
    validatePath(value, argument.name());
  }
}

/** People without a server meet this error first. */
const refusedHere = /ECONNREFUSED (127\.|::1)/;
const noServerHere = "nothing listens there: quorate dev runs a server, --connect names others";

async function execute(options: CommonOptions, body: (run: Run) => Ended): Promise<number> {
  const out = new Output(options);
  const interrupt = new Interrupt();
  try {
    const status = await body({ out, signal: interrupt.signal, interrupt });
    return status ?? interrupt.status ?? ExitStatus.ok;
  } catch (error) {
    const isUnknown = error instanceof CommandError && error.status === ExitStatus.unknown;
    if (interrupt.status === undefined || isUnknown) {
      out.failure(error);
      if (!out.isJson && refusedHere.test(messageOf(error))) out.note(noServerHere);
    }
    if (interrupt.status !== undefined) return interrupt.status;
    return error instanceof CommandError ? error.status : statusOfError(error);
  } finally {
    interrupt.close();
  }
}

/** A line for a shell, and its purpose. The line leaves out the leading `quorate`, unless it sets a variable for it. */
export type Example = readonly [line: string, meaning: string];

/** Shows the examples at the end of the command's help. */
export function addExamples(command: Command, examples: readonly Example[]): Command {
  const lines = examples.map(([line]) => (/^[A-Z_]+=/.test(line) ? line : `quorate ${line}`));
  const width = Math.max(...lines.map((line) => line.length));
  const shown = lines.map((line, index) => `  $ ${line.padEnd(width)}  # ${examples[index]?.[1]}`);
  return command.addHelpText("after", `\nExamples:\n${shown.join("\n")}`);
}

/**
 * Waits for a write that must not simply be repeated. If its answer was lost, the error says so and has a status of its own.
 *
 * @param doubt the open question, such as `whether it was added`
 * @throws CommandError
 */
export async function written<T>(writing: Promise<T>, doubt: string): Promise<T> {
  try {
    return await writing;
  } catch (error) {
    const isUnknown = (error as { readonly outcome?: unknown }).outcome === "unknown";
    if (!isUnknown) throw error;
    throw new CommandError(`${messageOf(error)}; unknown ${doubt}`, ExitStatus.unknown, { cause: error });
  }
}
