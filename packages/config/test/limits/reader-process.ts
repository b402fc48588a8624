import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { onTestFinished } from "vitest";
import { bundled } from "../../../../test/support/process/bundled.ts";

export interface ReaderProcess {
  /** The next line of output, or `died` if the process has ended. */
  next(): Promise<string>;
  edit(): void;
}

/** Starts `reader.ts` with a heap of 256 MB, and waits for its first value. */
export async function startReader(...args: readonly string[]): Promise<ReaderProcess> {
  const program = await bundled(new URL("reader.ts", import.meta.url));
  const child = spawn(process.execPath, ["--max-old-space-size=256", program, ...args], {
    stdio: ["pipe", "pipe", "ignore"],
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  child.stdin.on("error", () => {});
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const next = async (): Promise<string> => ((await lines.next()).value as string | undefined) ?? "died";
  await next();
  return { next, edit: () => void child.stdin.write("\n") };
}
