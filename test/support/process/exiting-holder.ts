import type { Client } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import type { Scenario } from "../../processes/exiting-holder.ts";
import { bundled } from "./bundled.ts";
import { type Result, RunningProcess } from "./running-process.ts";

/** Options for an embedded server on which the holder's session cannot expire during a test. */
export const longSessions = { maxSessionTimeoutMs: 600_000 } as const;

/** Starts a bundled process with `closeOnExit`, and resolves when it holds its lock. */
export async function startHolder(
  scenario: Scenario,
  [runtime, ...args]: readonly [string, ...string[]] = [process.execPath],
  variables: Readonly<Record<string, string>> = {},
): Promise<RunningProcess> {
  const program = await bundled(new URL("../../processes/exiting-holder.ts", import.meta.url));
  const env = { ...variables, SCENARIO: JSON.stringify(scenario) };
  const holder = new RunningProcess(runtime, [...args, program], { env, isTypedTo: true });
  await holder.waitForOutput("holding").catch((error: unknown) => {
    holder.kill("SIGKILL");
    throw error;
  });
  return holder;
}

/** Makes the holder exit, and acquires its lock long before its session could expire. */
export async function exitAndTakeOver(holder: RunningProcess, client: Client, path: string): Promise<Result> {
  holder.type("\n");
  const result = await holder.result;
  await (await new Mutex(client, path).acquire({ timeoutMs: 15_000 })).release();
  return result;
}
