import { connect } from "@quorate/core";
import { expect, test } from "vitest";
import { partitionsOf, work } from "../../examples/worker-pool/src/worker.ts";
import { eventually } from "../support/eventually.ts";
import { childrenAt } from "../support/recipes/lock-queue.ts";
import { ownChroot } from "./support.ts";

test("the worker-pool example assigns every partition to one live worker", async () => {
  const { servers, client } = await ownChroot();
  const shared = partitionsOf(client, 20);
  /** The worker that most recently processed each partition. */
  const newest = new Map<number, string>();
  const start = (id: string): { readonly stop: AbortController; readonly done: Promise<void> } => {
    const stop = new AbortController();
    const run = async (): Promise<void> => {
      await using own = await connect(servers);
      const step = async (partition: number): Promise<void> => {
        newest.set(partition, id);
        await new Promise((resolve) => setTimeout(resolve, 10));
      };
      await work(own, { id, partitions: 20, signal: stop.signal, step });
    };
    return { stop, done: run() };
  };
  const isShared = (...ids: string[]): Promise<boolean> =>
    eventually(async () => {
      const owners = await shared.owners();
      expect(owners.map(({ shard }) => shard)).toEqual(Array.from({ length: 20 }, (_, partition) => partition));
      expect([...new Set(owners.map(({ id }) => id))].sort()).toEqual(ids);
      expect(newest).toEqual(new Map(owners.map(({ shard, id }) => [shard, id])));
      return true;
    });

  const a = start("a");
  await isShared("a");
  const b = start("b");
  const c = start("c");
  await isShared("a", "b", "c");
  b.stop.abort();
  await b.done;
  await isShared("a", "c");
  a.stop.abort();
  c.stop.abort();
  await Promise.all([a.done, c.done]);
  expect(await childrenAt(client, "/workers/members")).toEqual([]);
});
