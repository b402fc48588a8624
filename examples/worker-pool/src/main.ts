import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@quorate/core";
import type { Shards } from "@quorate/shards";
import { partitionsOf, work } from "./worker.ts";

const partitions = 12;

/** Three workers join one at a time and then leave. The partitions are rebalanced after each change. */
export async function main(servers: string): Promise<void> {
  await using observer = await connect(servers);
  const shared = partitionsOf(observer, partitions);
  const workers = ["worker-1", "worker-2", "worker-3"].map((id) => {
    const shutdown = new AbortController();
    const run = async (): Promise<void> => {
      await using client = await connect(servers);
      const step = (_partition: number, signal: AbortSignal): Promise<void> => sleep(20, undefined, { signal });
      await work(client, { id, partitions, signal: shutdown.signal, step });
    };
    return { id, run, shutdown };
  });
  const running: Promise<void>[] = [];
  for (const { id, run } of workers) {
    console.log(`${id} starts`);
    running.push(run());
    await printShares(shared, running.length);
  }
  for (const [index, { id, shutdown }] of workers.entries()) {
    console.log(`${id} stops`);
    shutdown.abort();
    await printShares(shared, workers.length - index - 1);
  }
  await Promise.all(running);
}

/** Waits until the given number of workers share the partitions evenly, and prints the assignment. */
async function printShares(shared: Shards, workers: number): Promise<void> {
  for await (const owners of shared.watch()) {
    const shares = new Map<string, number[]>();
    for (const { id, shard } of owners) shares.set(id, [...(shares.get(id) ?? []), shard]);
    if (shares.size !== workers || [...shares.values()].some(({ length }) => length !== partitions / workers)) continue;
    for (const [id, own] of shares) console.log(`${id} has ${own.join(" ")}`);
    return;
  }
}
