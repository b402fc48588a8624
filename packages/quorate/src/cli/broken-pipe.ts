import { ExitStatus } from "./exit-status.ts";

const controller = new AbortController();

/**
 * Aborts when stdout is closed, as in `quorate tree / | head`, or cannot be written. Long-running commands should then
 * exit. The abort reason is the exit status.
 */
export const stdoutClosed: AbortSignal = controller.signal;

/**
 * Handles write errors on stdout. A closed pipe ends the command quietly; any other error, such as a full disk, is
 * reported.
 */
export function handleOutputErrors(): void {
  process.stdout.on("error", ({ code, message }: NodeJS.ErrnoException) => {
    if (stdoutClosed.aborted) return;
    const isPipe = code === "EPIPE";
    if (!isPipe) process.stderr.write(`quorate: cannot write to stdout: ${code ?? message}\n`);
    process.exitCode = isPipe ? ExitStatus.brokenPipe : ExitStatus.failed;
    controller.abort(process.exitCode);
  });
  // An error on stderr cannot be reported anywhere.
  process.stderr.on("error", () => {});
}
