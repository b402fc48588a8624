import type { Client } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Schedule } from "@quorate/schedule";
import { Shards } from "@quorate/shards";
import { Queue } from "@quorate/sync";
import type { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { Call, call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  client = await zookeeper.open();
  await client.create("/plain/child", "mine", { parents: true });
});

async function textOf(...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await call(args, server);
  expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
  return stdout;
}

async function jsonOf(...args: string[]): Promise<object> {
  return JSON.parse(await textOf(...args, "--json")) as object;
}

test("queue list shows one row for each queue below a path, and their totals in --json", async () => {
  const mail = new Queue(client, "/queues/eu/mail", { maxAttempts: 1 });
  for (const item of ["a", "b", "c"]) await mail.put(item);
  await mail.put("later", { delayMs: 3_600_000 });
  await (await mail.take()).release();
  await mail.take();
  // This name is also a directory of every queue.
  await new Queue(client, "/queues/failed").put("d");
  expect(await textOf("queue", "list", "/queues")).toMatch(
    /^QUEUE +READY +DELAYED +CLAIMED +FAILED\n\/queues\/eu\/mail +1 +1 +1 +1\n\/queues\/failed +1 +0 +0 +0\n$/,
  );
  const stats = await mail.stats();
  expect(await jsonOf("queue", "list", "/queues")).toMatchObject({
    stats: { ...stats, ready: 2 },
    queues: [{ path: "/queues/eu/mail", stats }, { path: "/queues/failed" }],
  });
  expect(Object.keys(await jsonOf("queue", "list", "/queues/eu/mail"))).toEqual(["path", "stats", "items", "failed"]);
});

test("queue list shows a queue itself if it has another queue below it", async () => {
  await new Queue(client, "/outer").put("a");
  await new Queue(client, "/outer/inner").put("b");
  expect(await textOf("queue", "list", "/outer")).toMatch(/^1 ready, 0 delayed/);
});

test("schedule shows one row for each schedule below a path", async () => {
  const stop = new AbortController();
  const schedules = ["a", "b"].map((name) => new Schedule(client, `/schedules/${name}`, { every: "365d" }));
  const running = schedules.map((schedule) => schedule.run(() => {}, { signal: stop.signal }));
  await eventually(async () => (await client.exists("/schedules/a/state")) && client.exists("/schedules/b/state"));
  await schedules[1]?.pause();
  const text = await textOf("schedule", "/schedules");
  expect(text).toMatch(/^\/schedules\/a +every 365d +\d{4}-.*Z +1$/m);
  expect(text).toMatch(/^\/schedules\/b +every 365d +paused +1$/m);
  expect(await jsonOf("schedule", "/schedules")).toMatchObject({
    schedules: [
      { path: "/schedules/a", paused: false, processes: 1 },
      { path: "/schedules/b", paused: true, next: null },
    ],
  });
  stop.abort();
  await Promise.all(running);
});

test("leader shows one row for each election below a path, and --watch prints each change", async () => {
  const first = new LeaderLatch(client, "/leaders/a", { id: "jane\u001b[2J" }).terms();
  await first.next();
  const text = await textOf("leader", "/leaders");
  expect(text).toMatch(/^ELECTION +LEADER +STANDING BY\n\/leaders\/a +jane\S+ +0\n$/);
  expect(text).not.toContain("\u001b");
  expect(await jsonOf("leader", "/leaders")).toMatchObject({ elections: [{ path: "/leaders/a", standby: 0 }] });
  expect(Object.keys(await jsonOf("leader", "/leaders/a"))).toEqual(["path", "leader", "participants"]);

  const watching = new Call(["leader", "/leaders", "--watch"], server);
  await watching.says("/leaders/a  leader: jane");
  const second = new LeaderLatch(client, "/leaders/b", { id: "joe" }).terms();
  await second.next();
  await watching.says("/leaders/b  leader: joe");
  await second.return?.();
  await watching.says(/\/leaders\/b {2}(no participants|leader: \(none\))/);
  watching.interrupt();
  expect(await watching.result).toMatchObject({ status: 130 });
  expect(watching.stdout.match(/\/leaders\/a/g)).toHaveLength(1);
  await first.return?.();
});

test("shards shows one row for each group below a path, also with --watch", async () => {
  const stop = new AbortController();
  const running = new Shards(client, "/shards/orders", { count: 3 }).run(() => {}, { signal: stop.signal });
  await eventually(async () => expect(await textOf("shards", "/shards")).toMatch(/^\/shards\/orders +3 +3 +1$/m));
  const groups = [{ path: "/shards/orders", count: 3, assigned: 3, members: 1 }];
  expect(await jsonOf("shards", "/shards")).toMatchObject({ groups });
  expect(Object.keys(await jsonOf("shards", "/shards/orders"))).toEqual(["path", "count", "owners", "free"]);
  const watching = new Call(["shards", "/shards", "--watch", "--json"], server);
  await watching.says('"assigned":3');
  watching.interrupt();
  expect(JSON.parse((await watching.result).stdout)).toMatchObject(groups[0] ?? {});
  stop.abort();
  await running;
});

test.each([
  ["queue list", 3, "no queues at or below /plain"],
  ["schedule", 3, "no schedule at /plain or below it"],
  ["leader", 1, "no elections at or below /plain"],
  ["shards", 1, "no shard groups at or below /plain"],
])("%s exits with status %i for a subtree without such a recipe", async (command, expected, message) => {
  const { status, stdout, stderr } = await call([...command.split(" "), "/plain"], server);
  expect(status).toBe(expected);
  expect(stdout + stderr).toMatch(new RegExp(`^(quorate: )?${message}\n$`));
});

test("queue list prints a note instead of counts for a znode without children", async () => {
  expect(await call(["queue", "list", "/plain/child"], server)).toEqual({
    status: 0,
    stdout: "no items at or below /plain/child\n",
    stderr: "/plain/child is empty, with no queues below it\n",
  });
});

test("queue list prints zeros for an empty queue whose znodes exist", async () => {
  const queue = new Queue(client, "/drained");
  await queue.put("a");
  await (await queue.take()).ack();
  expect(await textOf("queue", "list", "/drained")).toBe("0 ready, 0 delayed, 0 claimed, 0 failed\n");
});

test.each([
  ["queue list", 0, "no items at or below /nowhere", { stats: { ready: 0, delayed: 0, claimed: 0, failed: 0 } }],
  ["leader", 1, "no leader", { leader: null }],
  ["shards", 1, "no shards are assigned", { owners: [] }],
])("%s says that a path does not exist, and exits with status %i", async (command, status, text, json) => {
  const args = [...command.split(" "), "/nowhere"];
  const stderr = expect.stringMatching(/^\/nowhere does not exist; the servers delete idle .*\n$/);
  expect(await call(args, server)).toEqual({ status, stdout: `${text}\n`, stderr });
  const asJson = await call([...args, "--json"], server);
  expect(asJson).toMatchObject({ status, stderr: "" });
  expect(JSON.parse(asJson.stdout)).toMatchObject({ ...json, exists: false });
});
