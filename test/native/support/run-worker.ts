import { spawn } from "node:child_process";
import { once } from "node:events";
import { execPath } from "node:process";
import { text } from "node:stream/consumers";
import { bundled } from "../../support/process/bundled.ts";

export interface Ended {
  /** Undefined if it was killed. */
  readonly status: number | undefined;
  /** Such as SIGABRT. */
  readonly signal: NodeJS.Signals | undefined;
  /** The JSON lines that the process printed. */
  readonly reports: readonly unknown[];
  readonly stderr: string;
}

/** Runs `workers/provoke.ts` in a child process, which the bug may crash, and waits for it to exit. */
export async function provoke(fault: string, by: "driver" | "binding", connectString: string): Promise<Ended> {
  const path = await bundled(new URL("../workers/provoke.ts", import.meta.url));
  const child = spawn(execPath, ["--expose-gc", path, fault, by, connectString], {
    stdio: ["ignore", "pipe", "pipe"],
    timeout: 45_000,
    killSignal: "SIGKILL",
  });
  const [[status, signal], output, stderr] = await Promise.all([
    once(child, "close") as Promise<[number | null, NodeJS.Signals | null]>,
    text(child.stdout),
    text(child.stderr),
  ]);
  const reports = output
    .split("\n")
    .filter((line) => line.startsWith("{"))
    .map((line) => JSON.parse(line) as unknown);
  return { status: status ?? undefined, signal: signal ?? undefined, reports, stderr };
}
