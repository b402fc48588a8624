import { appendFileSync, chmodSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";

export const keptLines = 1000;

/** Finds lines that may hold a password, and lines that begin with a space, which shells do not keep either. */
const secret = /^\s|addauth|digest|sasl|pass|secret|token|credential|api.?key/i;

export function mayBeKept(line: string): boolean {
  return !secret.test(line);
}

/** The file is per user. */
export function historyFile(): string {
  // An empty variable counts as not set: XDG Base Directory Specification.
  const state = process.env["XDG_STATE_HOME"] || join(homedir(), ".local", "state");
  return join(state, "quorate", "shell-history");
}

/** The lines typed in earlier shells, the newest first, from a file that nobody else may read. @throws the file system's error */
export function earlierLines(file: string): string[] {
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  appendFileSync(file, "", { mode: 0o600 });
  chmodSync(file, 0o600);
  const lines = readFileSync(file, "utf8").split("\n").slice(0, -1);
  const kept = lines.slice(-keptLines);
  // This does not happen each time, because other open shells write to the file, too.
  if (lines.length > 2 * keptLines) writeFileSync(file, `${kept.join("\n")}\n`);
  return kept.toReversed();
}

export function keepLine(file: string, line: string): void {
  try {
    appendFileSync(file, `${line}\n`, { mode: 0o600 });
  } catch {
    // A full disk is no reason to end a shell.
  }
}
