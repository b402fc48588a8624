import { createRequire } from "node:module";
import { Command, CommanderError, type OutputConfiguration } from "commander";
import { commonOptions, namesFirst, placeOfName } from "./common-options.ts";
import { ExitStatus, UsageError } from "./exit-status.ts";
import { failureJson } from "./output.ts";

export interface CommandEntry {
  readonly name: string;
  readonly summary: string;
  /** Commands load on demand to keep startup fast. */
  readonly load: () => Promise<Command>;
}

export interface CommandGroup {
  readonly title: string;
  readonly commands: readonly CommandEntry[];
}

/** The settings of a program that reads its words from somewhere else than the command line. */
export interface ProgramSpec {
  readonly groups: readonly CommandGroup[];
  /** Set when the arguments come from a line of `quorate shell` instead of the command line. */
  readonly shell?: {
    readonly afterHelp: string;
    /** Called before a command's action runs. */
    readonly prepare: (command: Command) => void;
  };
}

/** Runs the command line and returns its exit status. */
export async function run(args: readonly string[], spec: ProgramSpec): Promise<number> {
  process.exitCode = ExitStatus.ok;
  try {
    const program = await programFor(args, spec);
    await program.parseAsync(namesFirst(program, args), { from: "user" });
    return process.exitCode;
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    return error.exitCode === 0 ? ExitStatus.ok : ExitStatus.usage;
  }
}

/** Makes the program as far as these arguments need it: it loads only the command that they call. */
export async function programFor(args: readonly string[], { groups, shell }: ProgramSpec): Promise<Command> {
  const program = new Command("quorate");
  program
    .description("Coordination on Apache ZooKeeper: look at it, change it, run commands under its locks, set it up.")
    .version(packageVersion(), "-V, --version", "print the version")
    .helpOption("-h, --help", "show help")
    .addHelpText("after", shell?.afterHelp ?? afterHelp)
    .showSuggestionAfterError()
    .enablePositionalOptions()
    .commandsGroup("Completion:")
    .configureOutput({ outputError: toldAsFailure(args, program) })
    .exitOverride();
  const called = args[placeOfName(args)];
  const isCompleting = called === "complete" && shell === undefined;
  // The help of each command lists these options. Here they would push the names off the screen.
  for (const option of commonOptions) program.addOption(option.hideHelp(!isCompleting));
  for (const { title, commands } of groups) {
    for (const entry of commands) {
      const isWanted = entry.name === called || ((isCompleting || called === "help") && args.includes(entry.name));
      const command = isWanted ? await entry.load() : new Command(entry.name).summary(entry.summary);
      if (isCompleting) summarised(command);
      program.addCommand(settled(command, args).helpGroup(title));
    }
  }
  if (shell !== undefined) {
    program.hook("preAction", (_program, command) => shell.prepare(command));
  } else if (isCompleting) {
    const { addCompletion, bashPreamble } = await import("../commands/complete/index.ts");
    const [, next, ...words] = args;
    if (next === "bash") process.stdout.write(`${bashPreamble}\n`);
    await addCompletion(program, next === "--" ? words : undefined);
  } else {
    const summary = "Print the script that completes this command in bash, zsh or fish";
    program.addCommand(new Command("complete").summary(summary));
  }
  return program;
}

/** A shell shows one line beside a name. */
function summarised(command: Command): void {
  command.description(command.summary());
  for (const sub of command.commands) summarised(sub);
}

/** Gives every command the same status for wrong use, and the same look of its help. */
function settled(command: Command, args: readonly string[]): Command {
  command
    .configureOutput({ outputError: toldAsFailure(args, command) })
    .exitOverride()
    .helpOption("-h, --help", "show help");
  command.showSuggestionAfterError();
  if (command.commands.length > 0) {
    command.enablePositionalOptions();
    for (const option of commonOptions) command.addOption(option);
  }
  for (const sub of command.commands) settled(sub, args);
  return command;
}

type OutputError = NonNullable<OutputConfiguration["outputError"]>;

/** Reports the errors that commander finds like every other failure: in JSON if the user asks for that. */
function toldAsFailure(args: readonly string[], { registeredArguments }: Command): OutputError {
  const isJson = args.slice(0, args.indexOf("--") >>> 0).includes("--json");
  const isBefore = args[placeOfName(args)]?.startsWith("-") === true;
  const adviceFor = (text: string): string => {
    if (isBefore && /unknown option/.test(text)) return ": options of one command go behind it";
    const runsAnother = registeredArguments.some((argument) => argument.variadic && argument.name() === "command");
    const isLineUnclear = runsAnother && !args.includes("--") && /unknown option|argument 'command'/.test(text);
    return isLineUnclear ? ": the command to run goes behind --" : "";
  };
  return (text, write) => {
    const message = `${text.replace(/^error: /, "").trimEnd()}${adviceFor(text)}`;
    write(`${isJson ? failureJson(new UsageError(message)) : `quorate: ${message}`}\n`);
  };
}

function packageVersion(): string {
  // Resolved by package name, because this module's depth differs between src and dist.
  return (createRequire(import.meta.url)("quorate/package.json") as { readonly version: string }).version;
}

const afterHelp = `
Servers are named by --connect or QUORATE_CONNECT (default 127.0.0.1:2181). Options for connecting, --json and --quiet
stand before the command or behind it. Each command has --help with examples.

Examples:
  $ quorate demo                                        # see it work, with nothing but Node.js
  $ quorate dev                                         # a server for development, until Ctrl-C
  $ quorate ensemble up --nodes 3                       # three servers on this machine
  $ export QUORATE_CONNECT=zk1:2181,zk2:2181,zk3:2181
  $ quorate status                                      # is there a quorum?
  $ quorate lock /locks/backup -- ./backup.sh           # one at a time across the fleet
  $ eval "$(quorate complete bash)"                     # completion in this shell; also zsh, fish`;
