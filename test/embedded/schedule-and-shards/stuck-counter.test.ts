import type { Client } from "@quorate/core";
import { Schedule } from "@quorate/schedule";
import { Shards } from "@quorate/shards";
import { expect, test } from "vitest";
import { failureOf } from "../../support/failures.ts";
import { zookeeperForTest } from "../../support/zookeeper.ts";

const runShards = (client: Client, callback: () => void) => new Shards(client, "/r", { count: 2 }).run(callback);
const runSchedule = (client: Client, callback: () => void) => new Schedule(client, "/r", { every: "1s" }).run(callback);

test.for([
  ["Schedule", "/r", runSchedule],
  ["Shards", "/r/members", runShards],
  ["Shards", "/r/0", runShards],
] as const)("%s.run() rejects and leaves no contender when the counter of %s is stuck", async ([, directory, run]) => {
  const { server, open } = await zookeeperForTest();
  const client = await open();
  await client.create(directory, null, { parents: true });
  server.setSequenceCounter(directory, 2 ** 31 - 1);
  expect(await failureOf(run(client, () => {}))).toMatchObject({ code: "SEQUENCE_EXHAUSTED" });
  expect(await client.ephemerals()).toEqual([]);
});
