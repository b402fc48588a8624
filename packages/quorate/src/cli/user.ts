// A container can run as a user id without an entry in /etc/passwd. Then userInfo() throws, and so does homedir() unless
// HOME is set.
import { homedir, hostname, userInfo } from "node:os";
import { join } from "node:path";

/** The author that the command records in a configuration's history. */
export function defaultAuthor(): string {
  try {
    return `${userInfo().username}@${hostname()}`;
  } catch {
    return `${process.getuid?.() ?? "unknown"}@${hostname()}`;
  }
}

/** The path of a file or directory that the command keeps for this user. It may not be writable. */
export function statePath(name: string): string {
  try {
    // The XDG Base Directory Specification treats an empty variable as unset.
    return join(process.env["XDG_STATE_HOME"] || join(homedir(), ".local", "state"), "quorate", name);
  } catch {
    // Docker also gives such a user the home "/". In the temporary directory, other users could replace the files.
    return join("/.local/state/quorate", name);
  }
}
