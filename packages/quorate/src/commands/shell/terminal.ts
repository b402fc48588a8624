import { appendFileSync, chmodSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { clearScreenDown, createInterface, cursorTo } from "node:readline";
import { messageOf } from "../../cli/output.ts";
import type { Run } from "../../cli/run.ts";
import { safeLine } from "../../cli/safe-text.ts";
import { statePath } from "../../cli/user.ts";
import { type Interpreter, sessionLost } from "./interpreter.ts";

export interface TerminalOptions {
  /** The servers, as given in `--connect`. */
  readonly connect: string;
  /** Whether to load and save the command history. */
  readonly history: boolean;
}

/** Reads and runs lines from a terminal until `quit`, Ctrl-D, or an abort. */
export async function runInteractive(run: Run, shell: Interpreter, options: TerminalOptions): Promise<void> {
  const terminal = createInterface({
    input: process.stdin,
    output: process.stdout,
    signal: run.signal,
    historySize: maxHistoryLines,
    history: options.history ? tryLoadHistory(run) : [],
    removeHistoryDuplicates: true,
    completer: (line: string, done: (error: null, result: [string[], string]) => void) => {
      void shell.complete(line).then((result) => done(null, result));
    },
  });
  // The iterator buffers lines that are pasted while a command runs.
  const lines = terminal[Symbol.asyncIterator]();
  let isPrompting = false;
  let isLost = false;
  const prompt = (): void => {
    if (isLost) run.out.warn(sessionLost);
    isLost = false;
    terminal.setPrompt(`${nameOf(options.connect)} ${safeLine(shell.directory)}> `);
    // Preserve text that was typed ahead.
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
    if (!isSafeToSave(newest)) history.shift();
    else if (options.history) appendHistory(historyFile(), newest);
  });
  terminal.on("SIGINT", () => {
    process.stdout.write("^C\n");
    // Discard the line directly, because dumb terminals have no key for that.
    Object.assign(terminal, { line: "", cursor: 0 });
    prompt();
  });
  try {
    while (!shell.hasQuit) {
      isPrompting = true;
      prompt();
      const { value: line, done } = await lines.next();
      isPrompting = false;
      if (done === true) {
        process.stdout.write("\n");
        break;
      }
      // Hand the terminal to the command, so that Ctrl-C raises a signal and editors can run.
      terminal.pause();
      process.stdin.setRawMode(false);
      await shell.execute(line);
      // Ctrl-D at a command's question has ended the input.
      if (process.stdin.readableEnded) break;
      process.stdin.setRawMode(true);
    }
  } finally {
    terminal.close();
  }
}

function tryLoadHistory({ out }: Run): string[] {
  try {
    return loadHistory(historyFile());
  } catch (error) {
    out.warn(`cannot load the history: ${messageOf(error)}`);
    return [];
  }
}

/** Abbreviates a connect string to its first server, for the prompt. */
function nameOf(servers: string): string {
  const [first = "", ...others] = servers.split(",");
  return safeLine(others.length === 0 ? first : `${first}+${others.length}`);
}

export const maxHistoryLines = 1000;

/**
 * Matches lines that may contain a password, and lines that start with a space, which other shells also omit from
 * history.
 */
const secret =
  /^\s|addauth|digest|sasl|pass|secret|token|credential|api.?key|pwd\\?["']?\s*[=:]|bearer|authorization|[?&](?:key|sig\w*|auth)=/i;

/** Matches `scheme://user:password@host`, also with escaped slashes or without a scheme, and Oracle's JDBC form. */
const userInfo = /:\\*\/\\*\/.*@|\w:[^\s"'@:]+@|jdbc:.*@/i;

export function isSafeToSave(line: string): boolean {
  return !secret.test(line) && !userInfo.test(line);
}

/** The file is per user. */
function historyFile(): string {
  return statePath("shell-history");
}

/**
 * Returns the saved lines, newest first, and makes the file readable only by its owner. Removes the lines
 * with secrets that earlier releases saved.
 *
 * @throws any file system error
 */
export function loadHistory(file: string): string[] {
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  appendFileSync(file, "", { mode: 0o600 });
  chmodSync(file, 0o600);
  const lines = readFileSync(file, "utf8").split("\n").slice(0, -1);
  const safe = lines.filter(isSafeToSave);
  const kept = safe.slice(-maxHistoryLines);
  // Truncate only occasionally, because other open shells also append to the file.
  if (lines.length > 2 * maxHistoryLines || safe.length < lines.length) {
    writeFileSync(file, kept.map((line) => `${line}\n`).join(""));
  }
  return kept.toReversed();
}

export function appendHistory(file: string, line: string): void {
  try {
    appendFileSync(file, `${line}\n`, { mode: 0o600 });
  } catch {
    // A full disk should not end the shell.
  }
}
