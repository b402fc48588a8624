import { ExitStatus } from "./exit-status.ts";

const controller = new AbortController();

/**
 * Aborts when nobody reads the output any more, as in `quorate tree / | head`, or when the output cannot be written. Commands that go on for
 * long should end then. The reason is the exit status.
 */
export const readerGone: AbortSignal = controller.signal;

/** A reader that has seen enough is no failure to report; a full disk is one. */
export function endWithoutReader(): void {
  process.stdout.on("error", ({ code, message }: NodeJS.ErrnoException) => {
    if (readerGone.aborted) return;
    const isPipe = code === "EPIPE";
    if (!isPipe) process.stderr.write(`quorate: cannot write the output: ${code ?? message}\n`);
    process.exitCode = isPipe ? ExitStatus.brokenPipe : ExitStatus.failed;
    controller.abort(process.exitCode);
  });
  // There is no place left to report it.
  process.stderr.on("error", () => {});
}
