import { once } from "node:events";
import { type Client, connect } from "@quorate/core";
import { type Shard, Shards } from "@quorate/shards";
import { simulate, type World } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { testLogger } from "../../support/logger.ts";

const path = "/shards";
const outcome = (call: Promise<unknown>): Promise<unknown> => call.then(() => "resolved").catch((error) => error);

function scenario(play: (client: Client, world: World, logged: unknown[]) => Promise<void>) {
  return simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    const logged: unknown[] = [];
    const logger = testLogger({ error: (_: string, details?: unknown) => void logged.push(details) });
    await world.run("2s");
    await using client = await connect(connectString, { logger });
    await play(client, world, logged);
  });
}

async function deleteFirstChild(client: Client, directory: string): Promise<void> {
  await client.delete(`${directory}/${(await client.children(directory))[0]}`);
}

test("run() logs a callback's error while another callback ignores its signal, and rejects when that has ended", () =>
  scenario(async (client, world, logged) => {
    const [fail, finish] = [new AbortController(), new AbortController()];
    const error = new Error("password rejected");
    const work = async ({ id }: Shard): Promise<void> => {
      await once((id === 0 ? finish : fail).signal, "abort");
      if (id === 1) throw error;
    };
    const shards = new Shards(client, path, { count: 2 });
    const running = outcome(shards.run(work));
    await world.run("5s");
    fail.abort();
    await world.run("60s");
    expect(logged).toMatchObject([{ error }]);
    expect(await shards.owners()).toMatchObject([{ shard: 0 }]);
    finish.abort();
    expect(await running).toBe(error);
  }));

test.for([
  ["its znode", ["members"]],
  ["its znode and that of the shard", ["members", "0"]],
] as const)("a member restarts all shards but the one with a hung callback after the deletion of %s", ([, deleted]) =>
  scenario(async (client, world) => {
    const [stop, finish] = [new AbortController(), new AbortController()];
    const starts: number[] = [];
    const work = async ({ id, signal }: Shard): Promise<void> => {
      starts.push(id);
      await once(id === 0 && !finish.signal.aborted ? finish.signal : signal, "abort");
    };
    const shards = new Shards(client, path, { count: 3 });
    const running = shards.run(work, { signal: stop.signal });
    await world.run("5s");
    const holders = await client.children(`${path}/0`);
    starts.length = 0;
    for (const name of deleted) await deleteFirstChild(client, `${path}/${name}`);
    await world.run("120s");
    expect(starts.toSorted((a, b) => a - b)).toEqual([1, 2]);
    if (deleted.length === 1) expect(await client.children(`${path}/0`)).toEqual(holders);
    finish.abort();
    await world.run("5s");
    expect(starts.toSorted((a, b) => a - b)).toEqual([0, 1, 2]);
    stop.abort();
    await running;
    expect(await shards.owners()).toEqual([]);
  }),
);

test("run() waits for a callback that was still stopping when the member rejoined", () =>
  scenario(async (client, world) => {
    const [stop, finish] = [new AbortController(), new AbortController()];
    const shards = new Shards(client, path, { count: 1 });
    const running = outcome(shards.run(() => once(finish.signal, "abort"), { signal: stop.signal }));
    await world.run("5s");
    await deleteFirstChild(client, `${path}/members`);
    await world.run("5s");
    stop.abort();
    expect(await Promise.race([running, world.run("60s").then(() => "pending")])).toBe("pending");
    finish.abort();
    expect(await running).toBe("resolved");
    expect(await shards.owners()).toEqual([]);
  }));

test("run() accepts a successor with the same id that starts in an abort listener of its signal", () =>
  scenario(async (client, world) => {
    const [stopFirst, stopSecond] = [new AbortController(), new AbortController()];
    const [first, second] = [new Shards(client, path, { count: 2 }), new Shards(client, path, { count: 2 })];
    const runs: Promise<unknown>[] = [];
    const start = (shards: Shards, { signal }: AbortController) => runs.push(outcome(shards.run(() => {}, { signal })));
    stopFirst.signal.addEventListener("abort", () => start(second, stopSecond));
    start(first, stopFirst);
    await world.run("5s");
    stopFirst.abort();
    await world.run("5s");
    expect(second.owned).toEqual([0, 1]);
    stopSecond.abort();
    expect(await Promise.all(runs)).toEqual(["resolved", "resolved"]);
  }));
