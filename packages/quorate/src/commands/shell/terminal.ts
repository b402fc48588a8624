import { clearScreenDown, createInterface, cursorTo } from "node:readline";
import type { Run } from "../../cli/command.ts";
import { messageOf } from "../../cli/output.ts";
import { safeLine } from "../../cli/safe-text.ts";
import { earlierLines, historyFile, keepLine, keptLines, mayBeKept } from "./history.ts";
import { type Interpreter, sessionLost } from "./interpreter.ts";

export interface TerminalOptions {
  /** The servers, as given in `--connect`. */
  readonly connect: string;
  /** Whether to keep lines for the next shell. */
  readonly history: boolean;
}

/** Reads lines from a terminal and runs them, until quit, Ctrl-D or the signal. */
export async function converse(run: Run, shell: Interpreter, options: TerminalOptions): Promise<void> {
  const terminal = createInterface({
    input: process.stdin,
    output: process.stdout,
    signal: run.signal,
    historySize: keptLines,
    history: options.history ? earlier(run) : [],
    removeHistoryDuplicates: true,
    completer: (line: string, done: (error: null, result: [string[], string]) => void) => {
      void shell.complete(line).then((result) => done(null, result));
    },
  });
  // The iterator keeps lines that were pasted after the one that runs.
  const lines = terminal[Symbol.asyncIterator]();
  let isPrompting = false;
  let isLost = false;
  const prompt = (): void => {
    if (isLost) run.out.warn(sessionLost);
    isLost = false;
    terminal.setPrompt(`${nameOf(options.connect)} ${safeLine(shell.directory)}> `);
    // Text that was typed ahead stays.
    terminal.prompt(true);
  };
  shell.onLost = () => {
    isLost = true;
    if (!isPrompting) return;
    cursorTo(process.stdout, 0);
    clearScreenDown(process.stdout);
    prompt();
  };
  terminal.on("history", (history) => {
    const [newest = ""] = history;
    if (!mayBeKept(newest)) history.shift();
    else if (options.history) keepLine(historyFile(), newest);
  });
  terminal.on("SIGINT", () => {
    process.stdout.write("^C\n");
    // Gives the line up. Simple terminals need this, because they have no keys for it.
    Object.assign(terminal, { line: "", cursor: 0 });
    prompt();
  });
  try {
    while (!shell.isOver) {
      isPrompting = true;
      prompt();
      const { value: line, done } = await lines.next();
      isPrompting = false;
      if (done === true) {
        process.stdout.write("\n");
        break;
      }
      // The command has the terminal meanwhile: Ctrl-C is a signal again, and editors can start.
      terminal.pause();
      process.stdin.setRawMode(false);
      await shell.execute(line);
      process.stdin.setRawMode(true);
    }
  } finally {
    terminal.close();
  }
}

function earlier({ out }: Run): string[] {
  try {
    return earlierLines(historyFile());
  } catch (error) {
    out.warn(`no history is kept: ${messageOf(error)}`);
    return [];
  }
}

/** The first of the servers stands for all. */
function nameOf(servers: string): string {
  const [first = "", ...others] = servers.split(",");
  return safeLine(others.length === 0 ? first : `${first}+${others.length}`);
}
