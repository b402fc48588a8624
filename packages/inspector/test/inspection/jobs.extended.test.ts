import type { Client } from "@quorate/core";
import { Schedule } from "@quorate/schedule";
import { Queue } from "@quorate/sync";
import { expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { errorBodyOf } from "../../src/http/http-error.ts";
import { Inspection } from "../../src/inspection/inspection.ts";
import type { Change, QueueItem } from "../../src/view.ts";
import { Reader } from "./support/reader.ts";

let client: Client;
let inspection: Inspection;
let reader: Reader;

zookeeperForFile(async (zookeeper) => {
  client = await zookeeper.open();
  inspection = zookeeper.use(await Inspection.open(client, { allowChanges: true }));
  reader = zookeeper.use(new Reader(inspection));
});

function queueAt(path: string): Queue<Uint8Array> {
  return new Queue<Uint8Array>(client, path, { codec: "bytes" });
}

async function fail(queue: Queue<Uint8Array>, data: string | Uint8Array, reason?: string, key?: string): Promise<void> {
  await queue.put(Buffer.from(data), { key });
  await (await queue.take()).deadLetter({ reason });
}

function withFailed(path: string, count: number): Promise<QueueItem> {
  return eventually(() => {
    const item = reader.item("queue", path);
    return item?.failedCount === count && item;
  });
}

test("updates() reports the reason and the start of the payload of each dead letter", async () => {
  const queue = queueAt("/payloads");
  await fail(queue, '{"to":"ada"}', "no such user");
  await fail(queue, new Uint8Array(100).fill(0xff));
  await fail(queue, "€".repeat(300_000), "long");
  await eventually(() =>
    expect(reader.item("queue", "/payloads")?.failed).toMatchObject([
      { bytes: 900_000, payload: { text: "€".repeat(85), truncated: true }, reason: "long" },
      { bytes: 100, payload: { text: "ff ".repeat(32).trim(), binary: true, truncated: true } },
      { payload: { text: '{"to":"ada"}' }, reason: "no such user" },
    ]),
  );
});

test("discard-failed-items deletes unlisted dead letters too, but not those after upTo", async () => {
  const queue = queueAt("/many");
  await queue.putMany(Array.from({ length: 120 }, () => Buffer.from("1")));
  await Promise.all(Array.from({ length: 120 }, async () => (await queue.take()).deadLetter({ reason: "early" })));
  const { failed, failedUpTo = "" } = await withFailed("/many", 120);
  expect(failed).toHaveLength(100);
  await fail(queue, "2", "late");
  await withFailed("/many", 121);
  await inspection.change({ do: "discard-failed-items", path: "/many", upTo: failedUpTo });
  expect(await queue.failed.list()).toMatchObject([{ reason: "late" }]);
  expect(await client.children("/many/details")).toHaveLength(1);
});

test("retry-failed-items retries the other items and rejects if an item's key is taken", async () => {
  const queue = queueAt("/keys");
  for (const key of ["a", "a", "b"]) await fail(queue, "1", "broken", key);
  await withFailed("/keys", 3);
  await expect(inspection.change({ do: "retry-failed-items", path: "/keys" })).rejects.toThrow("2 retried, 1 skipped");
  expect(await queue.stats()).toMatchObject({ ready: 2, failed: 1 });
});

test("changes of queues and schedules reject without allowChanges, outside the subtree, and for other znodes", async () => {
  const [queue, schedule] = [queueAt("/guarded"), new Schedule(client, "/nightly", { every: "1d" })];
  await fail(queue, "1");
  await schedule.pause();
  await client.create("/plain", "data");
  const { failed, failedUpTo = "" } = await withFailed("/guarded", 1);
  const changes: readonly Change[] = [
    { do: "discard-failed-item", path: "/guarded", item: failed[0]?.item ?? "" },
    { do: "discard-failed-items", path: "/guarded", upTo: failedUpTo },
    { do: "retry-failed-items", path: "/guarded" },
    { do: "pause-schedule", path: "/nightly" },
    { do: "resume-schedule", path: "/nightly" },
    { do: "trigger-schedule", path: "/nightly" },
  ];
  await using readOnly = await Inspection.open(client);
  await using elsewhere = await Inspection.open(client, { path: "/plain", allowChanges: true });
  for (const change of changes) {
    await expect(readOnly.change(change)).rejects.toMatchObject({ code: "CHANGE_REFUSED" });
    await expect(elsewhere.change(change)).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
    const code = change.path === "/nightly" ? "NO_NODE" : "CHANGE_REFUSED";
    await expect(inspection.change({ ...change, path: "/plain" })).rejects.toMatchObject({ code });
  }
  const unbounded = { do: "discard-failed-items", path: "/guarded" } as Change;
  await expect(inspection.change(unbounded)).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  expect(await queue.stats()).toMatchObject({ failed: 1 });
  expect(await schedule.isPaused()).toBe(true);
  expect(await client.children("/plain")).toEqual([]);
});

test.each(["retry-failed-items", "discard-failed-items"] as const)(
  "%s applies to exactly the items that were shown, and to none if one of them is gone",
  async (action) => {
    const path = `/${action}`;
    const queue = queueAt(path);
    for (const reason of ["first", "second"]) await fail(queue, "1", reason);
    const { failed, failedUpTo: upTo = "" } = await withFailed(path, 2);
    await fail(queue, "1", "late");
    await withFailed(path, 3);
    await queue.failed.delete(failed[0]?.item ?? "");
    await expect(inspection.change({ do: action, path, upTo, count: 2 })).rejects.toMatchObject({
      code: "BAD_VERSION",
    });
    expect(await queue.stats()).toMatchObject({ failed: 2 });
    await inspection.change({ do: action, path, upTo, count: 1 });
    expect(await queue.failed.list()).toMatchObject([{ reason: "late" }]);
  },
);

test("trigger-schedule and pause-schedule reject if the schedule differs from the one that was shown", async () => {
  const path = "/shown";
  const schedule = new Schedule(client, path, { every: "1d" });
  const stop = new AbortController();
  await schedule.trigger();
  await schedule.run(() => stop.abort(), { signal: stop.signal });
  await schedule.trigger();
  const { timetable } = await eventually(() => reader.item("schedule", path));
  const conflict = { code: "BAD_VERSION" };
  await expect(inspection.change({ do: "trigger-schedule", path, shown: { timetable } })).rejects.toMatchObject(
    conflict,
  );
  const pause = { do: "pause-schedule", path, shown: { timetable } } as const;
  await expect(inspection.change({ ...pause, shown: { timetable: "every 1s" } })).rejects.toMatchObject(conflict);
  await inspection.change(pause);
  await expect(inspection.change(pause)).rejects.toMatchObject(conflict);
});

test("search() finds an item of an earlier release by its job id", async () => {
  await client.create("/earlier/items/q0-0000000007", "1", { parents: true });
  const jobId = (await queueAt("/earlier").list())[0]?.jobId ?? "";
  await eventually(async () =>
    expect((await inspection.search(jobId)).paths).toEqual(["/earlier/items/q0-0000000007"]),
  );
});

test("the error of a retry that moved only some dead letters has the outcome partial", async () => {
  for (const data of ["1", "2"]) await fail(queueAt("/partial"), data, "broken", "key");
  await withFailed("/partial", 2);
  const body = await inspection.change({ do: "retry-failed-items", path: "/partial" }).catch(errorBodyOf);
  expect(body).toMatchObject({ code: "CHANGE_REFUSED", outcome: "partial" });
});

test("change() reports a discarded item as discarded if the dead letters are unreadable afterwards", async () => {
  await fail(queueAt("/closed"), "1");
  const item = (await withFailed("/closed", 1)).failed[0]?.item ?? "";
  const remove = client.delete.bind(client);
  using _spy = vi.spyOn(client, "delete").mockImplementationOnce(async (...args) => {
    await remove(...args);
    await client.setAcl("/closed/failed", [{ perms: 2, id: { scheme: "world", id: "anyone" } }]);
  });
  await inspection.change({ do: "discard-failed-item", path: "/closed", item });
  await expect(client.children("/closed/failed")).rejects.toMatchObject({ code: "NO_AUTH" });
});
