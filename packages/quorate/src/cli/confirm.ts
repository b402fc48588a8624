import { enclosingShell } from "./enclosing-shell.ts";
import { UsageError } from "./exit-status.ts";
import type { Run } from "./run.ts";

/** A pipe may stay open without ever delivering an answer. */
const pipedAnswerTimeoutMs = 10_000;

/** Longer input is not an answer, and may never end. */
const maxAnswerLength = 100;

/**
 * Asks a question on stderr, and returns whether the next line of stdin is `y` or `yes`. The caller must escape
 * untrusted text, and offers `--yes` to skip the question.
 *
 * @throws UsageError if stdin is not a terminal and has no answer; the signal's reason
 */
export async function confirm({ out, signal }: Run, question: string): Promise<boolean> {
  const isTerminal = process.stdin.isTTY;
  const unanswered = new UsageError("confirmation required, but stdin is not a terminal; pass --yes");
  // The next line of a shell script is a command.
  if (!isTerminal && enclosingShell.getStore() !== undefined) throw unanswered;
  signal.throwIfAborted();
  // With --json, programs parse stderr for errors.
  const isShown = isTerminal || !out.isJson;
  const answer = await out.withoutProgress(() => {
    if (isShown) out.prompt(`${question} [y/N] `);
    return readAnswer(signal, isTerminal ? undefined : pipedAnswerTimeoutMs);
  });
  if (isShown && (!isTerminal || answer === undefined)) out.prompt("\n");
  signal.throwIfAborted();
  if (answer === undefined && !isTerminal) throw unanswered;
  return /^y(es)?$/i.test(answer?.trim() ?? "");
}

/** Reads one line. Resolves to undefined after an abort or a timeout, or if stdin ends without any text. */
function readAnswer(signal: AbortSignal, timeoutMs: number | undefined): Promise<string | undefined> {
  const { stdin } = process;
  if (stdin.readableEnded) return Promise.resolve(undefined);
  // The line editor of `quorate shell` would take the answer for the next command.
  const editors = stdin.listeners("data") as ((chunk: Buffer) => void)[];
  for (const editor of editors) stdin.off("data", editor);
  return new Promise((resolve) => {
    let text = "";
    const finish = (answer: string | undefined): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", giveUp);
      stdin.off("data", onData).off("end", onEnd).off("error", giveUp).pause();
      for (const editor of editors) stdin.on("data", editor);
      // Otherwise this process could not exit until the writer closes the pipe.
      if (!stdin.isTTY) stdin.destroy();
      resolve(answer);
    };
    const giveUp = (): void => finish(undefined);
    const onEnd = (): void => finish(text === "" ? undefined : text);
    const onData = (chunk: Buffer): void => {
      text += chunk.toString();
      if (text.includes("\n") || text.length > maxAnswerLength) finish(text.split("\n", 1)[0]);
    };
    const timer = timeoutMs === undefined ? undefined : setTimeout(giveUp, timeoutMs);
    signal.addEventListener("abort", giveUp);
    stdin.on("data", onData).on("end", onEnd).on("error", giveUp).resume();
  });
}
