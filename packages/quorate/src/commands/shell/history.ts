import { appendFileSync, chmodSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";

export const maxHistoryLines = 1000;

/**
 * Matches lines that may contain a password, and lines that start with a space, which other shells also omit from
 * history.
 */
const secret = /^\s|addauth|digest|sasl|pass|secret|token|credential|api.?key/i;

export function isSafeToSave(line: string): boolean {
  return !secret.test(line);
}

/** The file is per user. */
export function historyFile(): string {
  // The XDG Base Directory Specification treats an empty variable as unset.
  const state = process.env["XDG_STATE_HOME"] || join(homedir(), ".local", "state");
  return join(state, "quorate", "shell-history");
}

/**
 * Returns the saved lines, newest first, and makes the file readable only by its owner. @throws any file system error
 */
export function loadHistory(file: string): string[] {
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  appendFileSync(file, "", { mode: 0o600 });
  chmodSync(file, 0o600);
  const lines = readFileSync(file, "utf8").split("\n").slice(0, -1);
  const kept = lines.slice(-maxHistoryLines);
  // Truncate only occasionally, because other open shells also append to the file.
  if (lines.length > 2 * maxHistoryLines) writeFileSync(file, `${kept.join("\n")}\n`);
  return kept.toReversed();
}

export function appendHistory(file: string, line: string): void {
  try {
    appendFileSync(file, `${line}\n`, { mode: 0o600 });
  } catch {
    // A full disk should not end the shell.
  }
}
