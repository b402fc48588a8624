import { join } from "node:path";
import { inject } from "vitest";
import { RunningProcess } from "../../support/process/running-process.ts";
import type { Download } from "./downloads.ts";

/** The command with which each runtime runs a program. */
const commands = {
  "node-20": ["bin/node"],
  "node-22": ["bin/node"],
  "node-24": ["bin/node"],
  "node-26": ["bin/node"],
  bun: ["bin/bun", "run"],
  deno: ["deno", "run", "--allow-all", "--no-lock"],
} satisfies Partial<Record<Download, readonly [string, ...string[]]>>;
export type Runtime = keyof typeof commands;

/** The folder of a package that was downloaded. */
export function folderOf(download: Download): string {
  const downloads = inject("downloads");
  if ("problem" in downloads) throw new Error(downloads.problem);
  return join(downloads.directory, download);
}

/** The binary of a runtime, and the arguments that precede a program. */
export function commandOf(runtime: Runtime): readonly [string, ...string[]] {
  const [binary, ...options] = commands[runtime] as readonly [string, ...string[]];
  return [join(folderOf(runtime), binary), ...options];
}

/** Resolves with the program's stdout. Rejects with its whole output unless it exits by itself with status 0. */
export async function runOn(
  runtime: Runtime,
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<string> {
  const [binary, ...options] = commandOf(runtime);
  await using program = new RunningProcess(binary, [...options, ...args], { env });
  const { status, stdout, stderr } = await program.result;
  if (status !== 0) throw new Error(`${runtime} ${args.join(" ")} ended with ${status}\n${stdout}${stderr}`);
  return stdout;
}
