import type { Command } from "commander";
import { doing, serverCommand } from "../../cli/command.ts";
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
      summary: "Type commands one after the other, in one session",
      details:
        "Takes the commands of the command line, and the names that zkCli.sh has for them. Ephemeral znodes live until the shell ends. Ctrl-C stops a command, Ctrl-D ends the shell. Where stdin is no terminal its lines are run up to the first that fails, whose status is passed on.",
      examples: [
        ["shell --connect zk1:2181", "completes commands and paths by Tab"],
        ["shell < setup.txt", "a line each; # begins a comment"],
      ],
    },
    (own) => own.option("--no-history", "keep no lines for the next shell"),
  );
  return doing<[], Options>(command, async (run, _args, options) => {
    const { Interpreter, runScript } = await import("./interpreter.ts");
    const interpreter = new Interpreter(options, groups);
    await interpreter.connected(run);
    try {
      if (!process.stdin.isTTY || !process.stdout.isTTY) return await runScript(run, interpreter);
      const { converse } = await import("./terminal.ts");
      await run.interrupt.sparing("SIGINT", converse(run, interpreter, options));
      return undefined;
    } finally {
      await run.out.progress("ending the session", interpreter.close());
    }
  });
}
