import type { Client, Lease } from "@quorate/core";
import { type Command, Option } from "commander";
import { addHoldingOptions, asNotRun, type HoldingOptions, holdingDetails, runHolding } from "../cli/child.ts";
import type { CommonOptions, Run } from "../cli/command.ts";
import { doing, serverCommand } from "../cli/command.ts";
import { type ConnectionOptions, withClient } from "../cli/connection.ts";
import { CommandError, ExitStatus } from "../cli/exit-status.ts";
import { parseDuration, parsePositive } from "../cli/option-values.ts";
import { safeLine } from "../cli/safe-text.ts";

interface Options extends HoldingOptions, ConnectionOptions, CommonOptions {
  readonly timeout?: number;
  readonly try?: true;
  readonly shared?: true;
  readonly holders?: number;
}

export function lock(): Command {
  const command = serverCommand(
    {
      name: "lock",
      arguments: [
        ["<path>", "the lock"],
        ["<command...>", "after --"],
      ],
      summary: "Run a command while holding a lock",
      details: `One holder at a time among everyone who uses the path, first come, first served; with -n so many. Use a path with -n always, or never: those with it do not wait for those without it. ${holdingDetails}`,
      examples: [
        ["lock /locks/backup -- ./backup.sh --full", "waits for its turn"],
        ["lock /locks/backup --timeout 30s -- ./backup.sh", "not longer than that; else status 124"],
        ["lock /locks/nightly --try -- ./nightly.sh", "only if nobody holds it; else status 124"],
        ["lock /locks/catalogue --shared -- ./read.sh", "beside other readers"],
        ["lock /limits/exports -n 3 -- ./export.sh", "at most three of them run at a time"],
      ],
    },
    (own) =>
      addHoldingOptions(own)
        .option("-t, --timeout <duration>", "how long to wait for the lock; without it, for ever", parseDuration)
        .option("--try", "do not wait for a holder")
        .option("--shared", "as a reader of a read-write lock")
        .addOption(
          new Option("-n, --holders <number>", "how many may hold it at a time; the same number for everyone")
            .argParser(parsePositive)
            .conflicts("shared"),
        ),
  );
  return doing<[string, string[]], Options>(command, async (run, [path, line], options) => {
    try {
      return await withClient(run, options, async (client) => {
        const lease = await obtained(run, await wantedLock(client, path, options), path, options);
        try {
          run.out.note(`holding ${safeLine(path)}, fencing token ${lease.fencingToken}`);
          return await runHolding(run, lease, path, line, options.killAfter);
        } finally {
          await run.out.progress(`giving ${path} back`, lease[Symbol.asyncDispose]());
        }
      });
    } catch (error) {
      throw asNotRun(error);
    }
  });
}

interface Obtainable {
  acquire(options: { readonly signal: AbortSignal; readonly timeoutMs?: number }): Promise<Lease>;
  tryAcquire(options: { readonly signal: AbortSignal }): Promise<Lease | undefined>;
}

async function wantedLock(client: Client, path: string, { id, shared, holders }: Options): Promise<Obtainable> {
  const { Mutex, ReadWriteLock, Semaphore } = await import("@quorate/lock");
  if (holders !== undefined) return new Semaphore(client, path, { id, limit: holders });
  return shared === true ? new ReadWriteLock(client, path, { id }).read : new Mutex(client, path, { id });
}

async function obtained({ out, signal }: Run, wanted: Obtainable, path: string, options: Options): Promise<Lease> {
  if (options.try === true) {
    const lease = await out.progress(`asking for ${path}`, wanted.tryAcquire({ signal }));
    const others = options.holders === undefined ? "someone else" : "others";
    if (lease === undefined) throw new CommandError(`${safeLine(path)} is held by ${others}`, ExitStatus.notObtained);
    return lease;
  }
  const bound = options.timeout === undefined ? {} : { timeoutMs: options.timeout };
  return out.progress(`waiting for ${path}`, wanted.acquire({ signal, ...bound }));
}
