import assert from "node:assert/strict";
import type { Client, connect } from "@quorate/core";
import { type RunRecord, readSchedule, type Schedule } from "@quorate/schedule";
import type { IdGenerator, Queue, QueueItem } from "@quorate/sync";
import type { World } from "@quorate/testing/simulation";
import { connected, quick, shortSession } from "./connected.ts";
import { pause } from "./pause.ts";
import { calmMs, eventually, throughStorm } from "./storm.ts";

/** The code of one side of a deploy. */
export interface Release {
  readonly connect: typeof connect;
  readonly Queue: typeof Queue;
  readonly Schedule: typeof Schedule;
  readonly IdGenerator: typeof IdGenerator;
}

/** The interval of each spec. A run's time shows which spec it follows. */
const everyMs = { old: 2_000, new: 1_999 } as const;
type Side = keyof typeof everyMs;

/** What the processes have observed. */
class Ledger {
  jobCount = 0;
  /** The jobs whose `put()` has resolved. */
  readonly put: string[] = [];
  readonly ids: bigint[] = [];
  /** The scheduled times of the callbacks that have started. */
  readonly runs: number[] = [];
  /** The last time at which an old process was connected in its first session. */
  oldSeenAt = 0;
}

/**
 * Replaces three processes one by one under random faults. Each puts and handles jobs, draws ids and runs a schedule,
 * whose spec the deploy changes. Throws if a job, a run or an id is lost or doubled.
 */
export async function rollingDeploy(world: World, releases: Readonly<Record<Side, Release>>): Promise<void> {
  const zookeeper = world.ensemble(quick);
  const ledger = new Ledger();
  const stopped = new Set<string>();
  const finished = new Set<string>();
  const start = (side: Side, name: string, startsAtMs: number): void =>
    void world.process(name, async () => {
      const stop = new AbortController();
      while (world.now < startsAtMs) await new Promise((resolve) => setTimeout(resolve, 100));
      if (!stopped.has(name)) {
        const options = {
          ...shortSession,
          connectTimeoutMs: 120_000,
          operationTimeoutMs: 120_000,
          retry: { retries: 100 },
        };
        await using client = await releases[side].connect(zookeeper.connectString, options);
        const { session } = client;
        const isFirst = world.now < 3_000;
        const timer = setInterval(() => {
          if (stopped.has(name)) stop.abort();
          else if (isFirst && session.connected) ledger.oldSeenAt = Date.now();
        }, 100);
        await work(releases[side], side, client, ledger, stop.signal);
        clearInterval(timer);
      }
      finished.add(name);
    });
  for (const index of [1, 2, 3]) {
    const replacedAtMs = 3_000 + (index * calmMs) / 4;
    start("old", `old-${index}`, 0);
    start("new", `new-${index}`, replacedAtMs - calmMs / 4);
    world.at(replacedAtMs, () => stopped.add(`old-${index}`));
  }
  await world.run("3s");
  await throughStorm(world);
  await eventually(world, () =>
    assert.ok(ledger.runs.slice(-3).filter(isOfNewSpec).length === 3 && finished.size >= 3),
  );
  for (const index of [1, 2, 3]) stopped.add(`new-${index}`);
  await eventually(world, () => assert.equal(finished.size, 6));

  let result: { readonly receipts: string[]; readonly history: readonly RunRecord[] } | undefined;
  world.process("auditor", async () => {
    await using client = await connected(zookeeper);
    const queue = new releases.new.Queue<string>(client, "/queue");
    while ((await queue.size()) > 0) await ackWithReceipt(await queue.take());
    const receipts = (await client.children("/")).flatMap((name) => /^done-(job\d+)-/.exec(name)?.[1] ?? []);
    result = { receipts, history: (await readSchedule(client, "/schedule"))?.history.toReversed() ?? [] };
  });
  await eventually(world, () => assert.ok(result));
  const { receipts = [], history = [] } = result ?? {};

  assert.ok(ledger.put.length > 0 && ledger.ids.length > 0);
  assert.deepEqual(duplicates(ledger.ids), [], "ids were returned twice");
  assert.deepEqual(duplicates(receipts), [], "jobs were acked twice");
  assert.deepEqual(
    ledger.put.filter((job) => !receipts.includes(job)),
    [],
    "jobs were lost",
  );
  assertRuns(ledger, history);
  // A process of an earlier release has no znode between two turns, and a fault can prolong that time.
  if (releases.old !== releases.new) return;
  const early = ledger.runs.filter((at) => isOfNewSpec(at) && at < ledger.oldSeenAt);
  assert.deepEqual(early, [], "the new spec was used while an old process was running");
}

function work(release: Release, side: Side, client: Client, ledger: Ledger, signal: AbortSignal): Promise<unknown> {
  const queue = new release.Queue<string>(client, "/queue", { maxAttempts: Number.POSITIVE_INFINITY });
  const ids = new release.IdGenerator(client, "/ids", { blockSize: 3 });
  const schedule = new release.Schedule(client, "/schedule", {
    every: `${everyMs[side]}ms`,
    catchUp: "all",
    historyLimit: 1_000,
  });
  const produce = async (): Promise<void> => {
    while (!signal.aborted) {
      ledger.ids.push(await ids.next({ timeoutMs: Number.POSITIVE_INFINITY }));
      const job = `job${++ledger.jobCount}`;
      await unlessUnknown(async () => {
        await queue.put(job);
        ledger.put.push(job);
      });
      await pause(1_000);
    }
  };
  return Promise.all([
    produce(),
    queue.run(ackWithReceipt, { signal }),
    schedule.run(({ at }) => ledger.runs.push(at.getTime()), { signal }),
  ]);
}

/** The errors of another release are not instances of this release's classes. */
function unlessUnknown(write: () => Promise<void>): Promise<void> {
  return write().catch((error: { outcome?: string }) => {
    if (error.outcome !== "unknown") throw error;
  });
}

/** A receipt is sequential, so a second ack of a job would create a second one. */
function ackWithReceipt(item: QueueItem<string>): Promise<void> {
  return item.ack({
    with: (effects) => effects.create(`/done-${item.value}-`, null, { mode: "persistent-sequential" }),
  });
}

function assertRuns({ runs }: Ledger, history: readonly RunRecord[]): void {
  assert.deepEqual(duplicates(runs), [], "runs started twice");
  for (const { at, outcome } of history) {
    assert.ok(outcome === "interrupted" || runs.includes(at.getTime()), `${at.toISOString()} is ${outcome}`);
  }
  const times = history.map(({ at }) => at.getTime());
  const afterGap = times.filter((at, index) => {
    const previous = times[index - 1] ?? at;
    // A change of the spec falls between a run of each spec.
    return at - previous > (isOfNewSpec(at) === isOfNewSpec(previous) ? everyMs.old : everyMs.old + everyMs.new);
  });
  assert.deepEqual(afterGap, [], "runs were lost");
}

function isOfNewSpec(at: number): boolean {
  return at % everyMs.old !== 0;
}

function duplicates<T>(values: readonly T[]): T[] {
  return values.filter((value, index) => values.indexOf(value) !== index);
}
