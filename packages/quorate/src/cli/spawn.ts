import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import crossSpawn from "cross-spawn";
import { CommandError, ExitStatus } from "./exit-status.ts";

/** The part of cross-spawn that searches PATH and PATHEXT. Its published types omit it. */
interface Resolver {
  _parse(program: string, args: readonly string[], options: SpawnOptions): { readonly file?: string };
}

/**
 * Like `spawn()`, but on Windows it also starts batch files, such as `npm`, and scripts with a `#!` line.
 *
 * It does not start a built-in command of cmd.exe, such as `echo`.
 *
 * @throws CommandError if the start fails immediately, or if an argument of a batch file contains a line break
 */
export function spawnProgram(program: string, args: readonly string[], options: SpawnOptions): ChildProcess {
  try {
    return spawnOnPlatform(program, args, options);
  } catch (error) {
    // Node.js emits a few errors, such as ENOENT, and throws the others, such as ENOTDIR.
    throw "syscall" in (error as Error) ? spawnError(program, error as Error) : error;
  }
}

/** The error for a program that could not be started, with the status that `env` would have. */
export function spawnError(program: string, error: NodeJS.ErrnoException): CommandError {
  const status = error.code === "ENOENT" ? ExitStatus.notFound : ExitStatus.notExecutable;
  const why = error.code === "ENOENT" ? "command not found" : (error.code ?? error.message);
  return new CommandError(`cannot run ${program}: ${why}`, status, { cause: error });
}

function spawnOnPlatform(program: string, args: readonly string[], options: SpawnOptions): ChildProcess {
  const file = process.platform === "win32" && (crossSpawn as unknown as Resolver)._parse(program, [], options).file;
  if (!file) return spawn(program, args, options);
  if (!/\.(bat|cmd)$/i.test(file)) return crossSpawn(program, args, options);
  // cmd.exe would drop the rest of the command.
  if (args.some((arg) => /[\r\n]/.test(arg))) {
    const message = `cannot run ${program}: an argument of a batch file must not contain a line break`;
    throw new CommandError(message, ExitStatus.notExecutable);
  }
  // A batch file sees the quotes, so they would break `if "%1"=="start"`.
  const words = args.map((arg) => (/^[\w#$*+./:?@\\-]+$/.test(arg) ? arg : quoteForCmd(arg)));
  // cross-spawn's escapes do not survive a batch file that forwards `%*`, as npm.cmd does: `"&` would start a command.
  return spawn([quoteForCmd(file), ...words].join(" "), { ...options, shell: true });
}

/** Starts an editor on a file. As in Git, `editor` is a shell command, so it may include arguments. */
export function spawnEditor(editor: string, path: string): ChildProcess {
  if (process.platform !== "win32") return spawn("sh", ["-c", `${editor} "$@"`, editor, path], { stdio: "inherit" });
  // A path under "Program Files" is often set without quotes.
  const command = editor.includes(" ") && existsSync(editor) ? quoteForCmd(editor) : editor;
  return spawn(`${command} ${quoteForCmd(path)}`, { stdio: "inherit", shell: true });
}

/**
 * Quotes an argument as Rust's standard library does for batch files. A doubled quote keeps the rest of the argument
 * quoted each time that cmd.exe parses it. `%cd:~,%` expands to nothing, and keeps a `%` from starting a variable.
 */
function quoteForCmd(arg: string): string {
  return `"${arg.replace(/(\\*)("|$)/g, "$1$1$2$2").replaceAll("%", "%%cd:~,%")}"`;
}
