import { connect } from "@quorate/core";
import { Queue } from "@quorate/sync";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, beforeAll, expect, test } from "vitest";
import { drained, expectEmpty } from "../../../packages/sync/test/queue/support/taking.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOf } from "../../support/failures.ts";
import { faultFree, startEnsemble } from "../../support/servers/ensembles.ts";
import { setHardQuota } from "../../support/servers/hard-quota.ts";

let ensemble: ZooKeeperEnsemble;

beforeAll(async () => {
  const systemProperties = {
    "zookeeper.enforceQuota": true,
    "znode.container.checkIntervalMs": 100,
    "jute.maxbuffer": 16_384,
  };
  ensemble = await startEnsemble({ ...faultFree, nodes: 3, systemProperties });
});

afterAll(() => ensemble?.close());

test("consumers get every job once with the right value, although the servers remove the empty queue between batches", async () => {
  const clients = await Promise.all([0, 1, 2].map(() => connect(ensemble.connectString)));
  await using producer = await connect(ensemble.connectString);
  const queue = new Queue<string>(producer, "/batches");
  const acked = new Map<string, string>();
  const workers = clients.map(async (client) => {
    for await (const item of new Queue<string>(client, "/batches").consume()) {
      await item.ack();
      acked.set(item.id, item.value);
    }
  });
  const jobs: string[] = [];
  for (let batch = 0; batch < 12; batch++) {
    jobs.push(...["a", "b", "c", "d"].map((job) => `${batch}${job}`));
    for (const job of jobs.slice(-4)) await queue.put(job);
    await eventually(async () => acked.size === jobs.length && (await producer.exists("/batches/items")) === undefined);
  }
  await Promise.all([...clients.map((client) => client.close()), ...workers]);
  expect([...acked.values()].sort()).toEqual(jobs.sort());
});

test.for([{ count: 12 }, { bytes: 150 }])(
  "consumers can drain a queue that exceeds a hard quota of %o",
  async (quota) => {
    await using client = await connect(ensemble.connectString);
    const path = `/quota-${Object.keys(quota).join()}`;
    await client.create(path);
    await setHardQuota(client, path, quota);
    const queue = new Queue<string>(client, path);
    // One transaction overshoots the quota.
    const jobs = Array.from({ length: 20 }, (_, job) => `job number ${job}`);
    await queue.putMany(jobs);
    expect(await failureOf(queue.put("one more"))).toMatchObject({ code: "QUOTA_EXCEEDED" });
    expect(await drained(queue, jobs.length)).toEqual(jobs);
    await expectEmpty(client, path);
  },
);

test("deadLetter() drops a reason that exceeds a hard quota, and deleteAll() works beyond that quota", async () => {
  await using client = await connect(ensemble.connectString);
  const path = "/quota-reason";
  await client.create(path);
  await setHardQuota(client, path, { bytes: 600 });
  const queue = new Queue<string>(client, path);
  await queue.put("job");
  await (await queue.take()).deadLetter({ reason: "x".repeat(1_000) });
  expect((await queue.failed.list()).map(({ value, reason }) => [value, reason])).toEqual([["job", undefined]]);
  await queue.putMany(["a".repeat(400), "b".repeat(400)]);
  expect(await queue.failed.deleteAll()).toBe(1);
});

test("puts adapt to a jute.maxbuffer that the client does not know", async () => {
  await using client = await connect(ensemble.connectString);
  const queue = new Queue<string>(client, "/small-buffer");
  expect(await failureOf(queue.put("x".repeat(16_000)))).toMatchObject({ code: "TOO_LARGE" });
  const jobs = Array.from({ length: 40 }, (_, job) => String(job).padEnd(2_000));
  await Promise.all(jobs.map((job) => queue.put(job)));
  expect(await drained(queue, jobs.length)).toEqual(jobs);
});
