import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execPath } from "node:process";
import { type Client, connect } from "@quorate/core";
import { Queue } from "@quorate/sync";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { bundled } from "../support/process/bundled.ts";
import { RunningProcess } from "../support/process/running-process.ts";
import { faultFree, startEnsemble } from "../support/servers/ensembles.ts";
import { sleep } from "../support/sleep.ts";
import type { JournalEntry } from "./queue-worker.ts";

const producers = 4;
const consumers = 4;
const putsEach = 150;
const total = producers * putsEach;
const workerFile = await bundled(new URL("queue-worker.ts", import.meta.url));

let ensemble: ZooKeeperEnsemble;
let observer: Client;
let directory: string;

beforeAll(async () => {
  ensemble = await startEnsemble({ ...faultFree, nodes: 3 });
  observer = await connect(ensemble.connectString);
  await observer.create("/queue/acks", null, { parents: true });
  directory = await mkdtemp(join(tmpdir(), "quorate-queue-"));
});

afterAll(async () => {
  await observer?.close();
  await ensemble?.close();
  if (directory !== undefined) await rm(directory, { recursive: true, force: true });
});

class Worker {
  readonly process: RunningProcess;
  readonly #journal: string;

  constructor(name: string, role: "producer" | "consumer", ...numbers: readonly number[]) {
    this.#journal = join(directory, `${name}.jsonl`);
    const args = [workerFile, role, this.#journal, ...numbers.map(String)];
    this.process = new RunningProcess(execPath, args, {
      env: { QUORATE_CONNECT: ensemble.connectString },
    });
  }

  /** The entries of its journal. The last line may be truncated if the process was killed. */
  async entries(): Promise<JournalEntry[]> {
    const text = await readFile(this.#journal, "utf8").catch(() => "");
    return text
      .split("\n")
      .slice(0, -1)
      .map((line) => JSON.parse(line) as JournalEntry);
  }

  /**
   * Freezes the process and returns its item's value if its journal shows a claimed item. Otherwise resumes the
   * process.
   */
  async freezeIfHolding(): Promise<number | undefined> {
    this.process.kill("SIGSTOP");
    // The process may keep running on another core until the signal is delivered.
    await sleep(10);
    const last = (await this.entries()).at(-1);
    if (last?.kind === "processing" && !(await isAcked(last.value))) return last.value;
    this.process.kill("SIGCONT");
    return undefined;
  }
}

/** Checks on the servers, because an ack may have been applied before its response has arrived. */
async function isAcked(value: number): Promise<boolean> {
  return (await childrenOf("/queue/acks")).some((name) => name.startsWith(`${value}-`));
}

async function childrenOf(path: string): Promise<readonly string[]> {
  await observer.sync(path);
  return (await observer.exists(path)) === undefined ? [] : observer.children(path);
}

test("every item is processed at least once and acked exactly once while consumers are killed and frozen", async () => {
  const putting = Array.from(
    { length: producers },
    (_, index) => new Worker(`producer-${index}`, "producer", index * putsEach, putsEach),
  );
  const all: Worker[] = [];
  const startConsumer = (): Worker => {
    const worker = new Worker(`consumer-${all.length}`, "consumer");
    all.push(worker);
    return worker;
  };
  const running = Array.from({ length: consumers }, startConsumer);
  try {
    const acks = async (): Promise<number> => (await childrenOf("/queue/acks")).length;
    const killed: number[] = [];
    // By worker: the item of the first frozen consumer is delivered again, so the second one can hold it too.
    const frozen = new Map<Worker, number>();
    const thaws: Promise<void>[] = [];
    // Each victim holds an item when it is either killed and replaced, or frozen for longer than its session timeout.
    for (const [round, progress] of [40, 120, 200, 280].entries()) {
      await eventually(async () => (await acks()) >= progress, { boundMs: 120_000 });
      const victim = running[round] as Worker;
      const hit = await eventually(() => victim.freezeIfHolding(), { intervalMs: 3 });
      if (round % 2 === 0) {
        killed.push(hit);
        victim.process.kill("SIGKILL");
        running[round] = startConsumer();
      } else {
        frozen.set(victim, hit);
        thaws.push(sleep(8_000).then(() => victim.process.kill("SIGCONT")));
      }
    }
    await Promise.all(thaws);
    for (const { process } of putting) expect(await process.result).toMatchObject({ status: 0, stderr: "" });
    await eventually(async () => (await childrenOf("/queue/jobs/items")).length === 0, { boundMs: 120_000 });
    for (const { process } of running) process.kill("SIGTERM");
    for (const { process } of running) expect(await process.result).toMatchObject({ status: 0, stderr: "" });

    const values = Array.from({ length: total }, (_, value) => value);
    const puts = (await Promise.all(putting.map((worker) => worker.entries()))).flat();
    expect(puts.map(({ kind, value }) => [kind, value])).toEqual(values.map((value) => ["put", value]));

    // On the servers, each ack left one znode, created by the transaction that removed the item.
    const ackedAt = (await childrenOf("/queue/acks")).map((name) => Number(name.split("-")[0])).sort((a, b) => a - b);
    expect(ackedAt).toEqual(values);
    expect(await childrenOf("/queue/jobs/claims")).toEqual([]);
    expect(await childrenOf("/queue/jobs/failed")).toEqual([]);
    expect(await childrenOf("/queue/jobs/waiting")).toEqual([]);
    expect((await childrenOf("/queue/jobs")).filter((name) => /^(put|clock)-/.test(name))).toEqual([]);

    // In the consumers' journals, no item is acked twice, and only acks of killed or frozen consumers are missing.
    const logged = (await Promise.all(all.map((worker) => worker.entries()))).flat();
    const of = (kind: JournalEntry["kind"]): number[] =>
      logged.filter((entry) => entry.kind === kind).map(({ value }) => value);
    const acked = of("acked");
    expect(new Set(acked).size).toBe(acked.length);
    expect(new Set(of("processing")).size).toBe(total);
    const silent = values.filter((value) => !acked.includes(value));
    const interrupted = [...killed, ...frozen.values()];
    expect(silent.filter((value) => !interrupted.includes(value))).toEqual([]);
    // A consumer that was frozen with an item had its ack rejected after resuming, unless the ack was already in
    // flight. In its next session, it can receive the same item again.
    expect(frozen.size).toBe(2);
    for (const [worker, value] of frozen) {
      const kinds = (await worker.entries()).filter((entry) => entry.value === value).map(({ kind }) => kind);
      expect(kinds.join()).toMatch(/^processing,(acked|rejected(,processing,acked)?)$/);
    }
    for (const entry of logged)
      if (entry.kind === "rejected") expect(entry.code).toMatch(/^(LEASE_LOST|SESSION_EXPIRED)$/);
  } finally {
    for (const { process } of [...putting, ...all]) process.kill("SIGKILL");
  }
});

test("run() dead-letters a job that kills its worker processes, and completes the jobs that were claimed with it", async () => {
  const file = await bundled(new URL("queue-run-worker.ts", import.meta.url));
  const jobs = Array.from({ length: 30 }, (_, index) => `job-${index}`);
  const queue = new Queue<string>(observer, "/jobs");
  await observer.create("/done");
  await queue.putMany(jobs.toSpliced(3, 0, "poison"));
  // The job kills two workers, and the third remains.
  const env = { QUORATE_CONNECT: ensemble.connectString };
  const workers = Array.from({ length: 3 }, () => new RunningProcess(execPath, [file], { env }));
  try {
    await eventually(async () => (await childrenOf("/jobs/items")).length === 0, { boundMs: 120_000 });
    expect(await queue.failed.list()).toMatchObject([{ value: "poison", attempts: 2 }]);
    expect((await childrenOf("/done")).toSorted()).toEqual(jobs.toSorted());
    for (const worker of workers) worker.kill("SIGTERM");
    const results = await Promise.all(workers.map(({ result }) => result));
    expect(results.filter(({ status }) => status === 0)).toHaveLength(1);
  } finally {
    for (const worker of workers) worker.kill("SIGKILL");
  }
});
