import type { Command } from "commander";
import { serverCommand, setAction } from "../../cli/command.ts";
import { givenConnectionOptions } from "../../cli/common-options.ts";
import type { ConnectionOptions } from "../../cli/connection.ts";
import type { CommandGroup } from "../../cli/program.ts";

interface Options extends ConnectionOptions {
  readonly history: boolean;
}

/** @param groups the commands to offer in the shell */
export function shell(groups: readonly CommandGroup[]): Command {
  const command = serverCommand(
    {
      name: "shell",
      summary: "Run commands interactively in one session",
      details:
        "Accepts the same commands as the command line, and their zkCli.sh names. Quoting works as in a POSIX shell, but there are no variables or pipes. Ephemeral znodes last until the shell exits or its session is lost. At the prompt, the next command then opens a new session, without the identities of addauth. Ctrl-C stops a command, and Ctrl-D exits the shell. If stdin is not a terminal, runs its lines until one fails, and exits with that line's status. A signal such as SIGTERM also ends the script. The history is in quorate/shell-history below XDG_STATE_HOME or ~/.local/state, and omits lines that start with a space or look like a secret.",
      examples: [
        ["shell --connect zk1:2181", "Tab completes commands and paths"],
        ["shell < setup.txt", "one command per line; # starts a comment"],
      ],
    },
    (own) => own.option("--no-history", "do not load or save the command history"),
  );
  return setAction<[], Options>(command, async (run, _args, options) => {
    const { Interpreter, runScript } = await import("./interpreter.ts");
    const interpreter = new Interpreter(options, groups, givenConnectionOptions(command));
    await interpreter.connected(run);
    try {
      if (!process.stdin.isTTY || !process.stdout.isTTY) return await runScript(run, interpreter);
      const { runInteractive } = await import("./terminal.ts");
      await run.interrupt.ignoring("SIGINT", runInteractive(run, interpreter, options));
      return undefined;
    } finally {
      await run.out.progress("closing the session", interpreter.close());
    }
  });
}
