import { readFileSync } from "node:fs";
import { copyFile, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ConfigTree, ConfigWatcher } from "@quorate/config";
import { type Client, connect, openAcl } from "@quorate/core";
import { setEnabled } from "@quorate/inspector/parts";
import { Semaphore } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { readSchedule, Schedule } from "@quorate/schedule";
import { Shards } from "@quorate/shards";
import {
  AtomicCounter,
  Barrier,
  CountDownLatch,
  DoubleBarrier,
  IdGenerator,
  Queue,
  SharedValue,
  WorkerId,
} from "@quorate/sync";
import { EmbeddedServer, type TreeSnapshot } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { eventually } from "../support/eventually.ts";

/** The data that each release stored with `write.ts`. Every later release must be able to read and update it. */
const formats = {
  1: join(import.meta.dirname, "data"),
  2: join(import.meta.dirname, "data/format-2"),
  3: join(import.meta.dirname, "data/format-3"),
  4: join(import.meta.dirname, "data/format-4"),
  5: join(import.meta.dirname, "data/format-5"),
  // cf9c2cb4, 7127e4f5, 7fbd7089, b69cc761, 56070fad, ce5fb9e2, 67186192, 4c77a616, 54f6fd0d, 61b68179,
  // a7eeb4b9 and e0e7384f write this format.
  6: join(import.meta.dirname, "data/format-6"),
  // A record of a configuration's history has `repeats`, and its index has `earlier`. A service has a drain record.
  // Each process of a schedule shows its spec in a znode.
  // `tree.export`, which `quorate export` wrote, has `protected`, `counter` and `version`: see test/command/tree.test.ts.
  7: join(import.meta.dirname, "data/format-7"),
  // A snapshot file has `servers`. `tree.export` has `public`, and `counter` for an emptied directory.
  // A schedule's state has `moved`, which only d2b21d8e writes.
  8: join(import.meta.dirname, "data/format-8"),
};
let server: EmbeddedServer;
let client: Client;

async function open(data: string): Promise<void> {
  server = await EmbeddedServer.start();
  server.load(storedZnodes(data));
  client = await connect(server.connectString);
}

afterEach(async () => {
  await client.close();
  await server.close();
});

/** From format 5 on, a snapshot file loads only under the chroot with which it was written. */
function chrootsOf(format: number): string[] {
  return format < 5 ? ["", "/app"] : [""];
}

function storedZnodes(data: string): TreeSnapshot {
  const [first = "", ...rest] = readFileSync(join(data, "znodes.jsonl"), "utf8").trimEnd().split("\n");
  const { zxid } = JSON.parse(first) as Pick<TreeSnapshot, "zxid">;
  const znodes = rest.map((line) => {
    const znode = JSON.parse(line) as TreeSnapshot["znodes"][number];
    // Ephemeral znodes represent processes of that release that are still running.
    const isEphemeral = znode.lifetime.kind === "ephemeral";
    return { ...znode, acl: openAcl, lifetime: isEphemeral ? ({ kind: "persistent" } as const) : znode.lifetime };
  });
  return { zxid, znodes };
}

describe.for(Object.entries(formats))("format %s", ([format, data]) => {
  beforeEach(() => open(data));

  test("Queue delivers stored ready, released, due, delayed and dead-lettered items", async () => {
    const jobs = new Queue<string>(client, "/queues/jobs", { maxAttempts: 3 });
    const [failed] = await jobs.failed.list();
    expect(failed).toMatchObject({ value: "poison", attempts: 1 });
    await jobs.failed.retry(failed?.id ?? "");

    const listed = await jobs.list();
    expect(listed.map(({ value }) => value)).toEqual(["poison", "urgent", "first", "second", "due", "in ten years"]);
    expect(listed[0]?.jobId).toBe(failed?.jobId);
    expect(new Set(listed.map(({ jobId }) => jobId)).size).toBe(6);

    const attempts = new Map<string, number>();
    for await (const item of jobs.consume()) {
      expect(item.jobId).toBe(listed[attempts.size]?.jobId);
      attempts.set(item.value, item.attempts);
      await item.ack();
      if (attempts.size === 5) break;
    }
    expect(Object.fromEntries(attempts)).toEqual({ due: 1, first: 1, poison: 1, second: 1, urgent: 2 });
    expect(await jobs.stats()).toEqual({ ready: 0, delayed: 1, claimed: 0, failed: 0 });
  });

  test("AtomicCounter and SharedValue read and update stored values of every layout", async () => {
    expect(await new AtomicCounter(client, "/counters/int64").increment()).toMatchObject({ after: 42n });
    expect(await new AtomicCounter(client, "/counters/int32", { layout: "int32" }).add(8)).toMatchObject({ after: 1n });
    expect(await new AtomicCounter(client, "/counters/text", { layout: "text" }).add(8)).toMatchObject({ after: 20n });
    const routing = new SharedValue<{ zone: string }>(client, "/shared/routing");
    expect(await routing.get()).toMatchObject({ value: { zone: "ü" }, version: 0 });
    await routing.set({ zone: "b" }, { version: 0 });
  });

  test("ConfigWatcher reads a stored configuration and its history", async () => {
    await using config = await ConfigWatcher.open(client, "/config/app", { history: 5 });
    expect(config.value).toEqual({ poolSize: 4 });
    const history = await config.history();
    expect(history.map(({ version, author, value }) => [version, author, value])).toEqual([
      [2, "deploy", { poolSize: 4 }],
      [1, "deploy", { poolSize: 4, name: "ü" }],
      [0, "deploy", { poolSize: 4 }],
    ]);
    await config.rollback(1);
    expect(config.value).toEqual({ poolSize: 4, name: "ü" });
    expect(await config.history()).toHaveLength(4);
  });

  test.for(chrootsOf(Number(format)))(
    "configurations open from stored snapshot files with the chroot %j",
    async (chroot) => {
      const directory = await mkdtemp(join(tmpdir(), "quorate-released-"));
      try {
        const [snapshotFile, treeFile] = [join(directory, "config.snapshot"), join(directory, "tree.snapshot")];
        await copyFile(join(data, "config.snapshot"), snapshotFile);
        await copyFile(join(data, "tree.snapshot"), treeFile);
        await using away = await EmbeddedServer.start();
        away.freeze();
        await using cutOff = await connect(away.connectString + chroot, { waitForSession: false });
        // Runs before the client closes, which would otherwise wait for the frozen server.
        using _thaw = { [Symbol.dispose]: () => away.thaw() };
        const soon = { snapshotAfterMs: 10 };
        await using config = await ConfigWatcher.open(cutOff, "/config/app", { ...soon, snapshotFile });
        expect(config.version).toMatchObject({ value: { poolSize: 4 }, stale: true, source: "snapshot" });
        await using tree = await ConfigTree.open(cutOff, "/config/tree", { ...soon, snapshotFile: treeFile });
        expect(tree.version).toMatchObject({ value: { db: { host: "db1" }, limits: { orders: 3 } }, stale: true });
      } finally {
        await rm(directory, { recursive: true });
      }
    },
  );

  test("Semaphore enforces a stored shared limit", async () => {
    const semaphore = new Semaphore(client, "/limits/exports", { limit: { path: "/limits/size" } });
    await using both = await semaphore.acquire({ permits: 2 });
    both.assertHeld();
    expect(await semaphore.tryAcquire()).toBeUndefined();
  });

  test("Barrier, CountDownLatch and DoubleBarrier continue from their stored state", async () => {
    const barrier = new Barrier(client, "/barriers/migration");
    expect(await barrier.isSet()).toBe(true);
    await barrier.remove();
    await barrier.wait();

    const latch = new CountDownLatch(client, "/latches/shards", { count: 3 });
    expect(await latch.countDown({ id: "one" })).toMatchObject({ count: 1 });
    expect(await latch.countDown({ id: "three" })).toMatchObject({ count: 0 });
    await latch.wait();

    const members = ["a", "b"].map((id) => new DoubleBarrier(client, "/barriers/rounds", { members: 2, id }));
    await Promise.all(members.map((member) => member.enter()));
    const rounds = await Promise.all(members.map((member) => member.leave()));
    expect(rounds).toEqual([
      { members: 2, lost: [], unknown: [] },
      { members: 2, lost: [], unknown: [] },
    ]);
  });

  test("discover() reads stored instances of every type and payload", async () => {
    const registry = new ServiceRegistry(client);
    await using orders = await registry.discover("orders");
    expect(orders.invalid).toEqual([]);
    expect(Object.fromEntries(orders.instances.map(({ id, payload }) => [id, payload]))).toEqual({
      dynamic: { zone: "a" },
      dynamic_sequential: { zone: "a" },
      permanent: { zone: "a" },
      static: { zone: "a" },
    });
    await using odd = await registry.discover("odd");
    const byId = new Map(odd.instances.map((instance) => [instance.id, instance]));
    expect(byId.get("bare")).toMatchObject({ port: undefined, payload: undefined, enabled: true });
    expect(byId.get("list")?.payload).toEqual([1, 2]);
    expect(byId.get("text")?.payload).toBe("blue");
    const drained = byId.get("drained");
    expect(drained).toMatchObject({ enabled: false, sslPort: 443 });
    expect(drained && String(odd.resolve(drained, { scheme: "https" }))).toBe("https://10.0.0.2/api");
  });
});

describe.for([2, 3, 4, 5, 6, 7, 8] as const)("format %s", (format) => {
  beforeEach(() => open(formats[format]));

  test("a schedule reads the stored history and catches up from the last stored run", async () => {
    const schedule = new Schedule(client, "/schedules/report", { every: "1s", id: "new" });
    const stored = await schedule.history();
    expect(stored.map(({ by, outcome }) => `${by} ${outcome}`)).toEqual(["old done", "old failed", "old done"]);
    const stop = new AbortController();
    await schedule.run(() => stop.abort(), { signal: stop.signal });
    // The runs that were missed since then have replaced the stored history.
    const [newest, missed] = await schedule.history();
    expect([newest, missed]).toMatchObject([{ by: "new", outcome: "done" }, { outcome: "skipped" }]);
  });

  test("a member takes over the shards of a stored plan when the old member's znodes are gone", async () => {
    const shards = new Shards(client, "/shards/orders", { count: 4, id: "new" });
    expect((await shards.owners()).map(({ id }) => id)).toEqual(["old", "old", "old", "old"]);
    const stop = new AbortController();
    const running = shards.run(() => {}, { signal: stop.signal });
    for (const { path } of storedZnodes(formats[format]).znodes) {
      if (/^\/shards\/orders\/\w+\/_c_/.test(path)) await client.delete(path);
    }
    await eventually(() => shards.owned.length === 4);
    stop.abort();
    await running;
  });
});

describe.for([3, 4, 5, 6, 7, 8] as const)("format %s", (format) => {
  beforeEach(() => open(formats[format]));

  test("Queue reads stored keys and reasons, and frees the keys with the acks", async () => {
    const jobs = new Queue<string>(client, "/queues/keyed");
    const [failed] = await jobs.failed.list();
    expect(failed).toMatchObject({ value: "poison", key: "tenant/1", reason: "no such tenant: ü" });
    expect(await jobs.failed.retryAll()).toBe(1);
    for (const key of ["tenant/2", "tenant/3", "tenant/1"]) {
      expect(await jobs.put("duplicate", { key })).toEqual({ added: false });
      const item = await jobs.take();
      expect([item.key, item.jobId === failed?.jobId]).toEqual([key, key === "tenant/1"]);
      await item.ack();
    }
    for (const directory of ["items", "failed", "keys", "details"]) {
      expect(await client.children(`/queues/keyed/${directory}`)).toEqual([]);
    }
  });

  test("a schedule reads a stored pause and error, and runs a stored trigger", async () => {
    const schedule = new Schedule(client, "/schedules/paused", { every: "1d", id: "new" });
    expect(await schedule.isPaused()).toBe(true);
    expect(await schedule.history()).toMatchObject([
      { by: "old", outcome: "failed", triggered: true, error: expect.stringContaining("the triggered run fails") },
    ]);
    expect((await readSchedule(client, schedule.path))?.pendingTriggers).toHaveLength(1);
    const stop = new AbortController();
    await schedule.run(() => stop.abort(), { signal: stop.signal });
    expect(await schedule.history()).toContainEqual(
      expect.objectContaining({ by: "new", outcome: "done", triggered: true }),
    );
    await schedule.resume();
    expect(await schedule.isPaused()).toBe(false);
  });

  test("IdGenerator continues after the stored block, and WorkerId skips the id of an old process", async () => {
    expect(await new IdGenerator(client, "/ids/orders", { blockSize: 10 }).next()).toBeGreaterThanOrEqual(10);
    await using worker = await WorkerId.acquire(client, "/ids/workers", { count: 2 });
    expect(await client.children("/ids/workers")).toEqual(
      expect.arrayContaining([0, 1].map((id) => expect.stringContaining(`-worker-${id}-`))),
    );
    worker.assertHeld();
  });

  test.for(chrootsOf(format))("discover() opens from a stored snapshot file with the chroot %j", async (chroot) => {
    const directory = await mkdtemp(join(tmpdir(), "quorate-released-"));
    onTestFinished(() => rm(directory, { recursive: true }));
    const snapshotFile = join(directory, "orders.snapshot");
    await copyFile(join(formats[format], "orders.snapshot"), snapshotFile);
    await using away = await EmbeddedServer.start();
    away.freeze();
    await using cutOff = await connect(away.connectString + chroot, { waitForSession: false });
    // Runs before the client closes, which would otherwise wait for the frozen server.
    using _thaw = { [Symbol.dispose]: () => away.thaw() };
    await using orders = await new ServiceRegistry(cutOff).discover("orders", { snapshotFile, snapshotAfterMs: 10 });
    expect(orders.source).toBe("snapshot");
    expect(orders.instances.map(({ payload }) => payload)).toEqual(Array.from({ length: 4 }, () => ({ zone: "a" })));
  });
});

describe("format 6", () => {
  beforeEach(() => open(formats[6]));

  test("instances() lists stored reports next to a new one, and compares them with each new version", async () => {
    await using config = await ConfigWatcher.open(client, "/config/reported", { report: { id: "new" } });
    await expect
      .poll(() => config.instances())
      .toMatchObject([
        { id: "lenient", state: "applied", version: 1, source: "server", issues: [] },
        { id: "new", state: "applied", version: 1 },
        { id: "strict", state: "rejected", version: 0, reason: "schema", issues: ["db.port"] },
      ]);
    await config.set({ db: { port: 2 } });
    await expect
      .poll(async () => (await config.instances()).map(({ state }) => state))
      .toEqual(["behind", "applied", "behind"]);
  });
});

// cf9c2cb4 wrote these znodes in the scenario of test/simulation/queue/postponed-jobs.test.ts.
test("Queue delivers an item that was stranded with a-1- in its name", async () => {
  await open(join(formats[6], "stranded-item"));
  expect(await client.children("/q/items")).toEqual([expect.stringContaining("-a-1-")]);
  const queue = new Queue<number>(client, "/q", { maxAttempts: 1 });
  const item = await queue.take({ timeoutMs: 30_000 });
  expect(item).toMatchObject({ value: 19, attempts: 1 });
  await item.release({ delayMs: 1, countAttempt: false });
  const again = await queue.take();
  expect(again).toMatchObject({ value: item.value, jobId: item.jobId, attempts: 1 });
  await again.ack();
  expect(await queue.size()).toBe(0);
});

// Its process was cut off at the claim, as in packages/schedule/test/unstarted-run.extended.test.ts.
test("a schedule executes a run of format 7 that was claimed but not started", async () => {
  await open(join(formats[7], "unstarted-run"));
  const schedule = new Schedule(client, "/billing", { cron: "10 0 29 2 *", catchUp: "none" });
  const at = new Date("2026-01-01T00:00:01.605Z");
  expect(await schedule.dueAt()).toEqual(at);
  const stop = new AbortController();
  await schedule.run(() => stop.abort(), { signal: stop.signal });
  expect(await schedule.history()).toMatchObject([{ at, outcome: "done", triggered: true }]);
});

test("a history of format 7 restores a version from before its dropped duplicates", async () => {
  await open(formats[7]);
  await using config = await ConfigWatcher.open(client, "/config/repeated", { history: 3 });
  expect((await config.rollback(0)).value).toEqual({ poolSize: 4 });
});

test("a drain keeps the changes in a drain record of format 7", async () => {
  await open(formats[7]);
  await setEnabled(client, "/services/odd/text", false, {}, {});
  const record: unknown = JSON.parse(Buffer.from((await client.get("/services/odd")).data ?? []).toString());
  expect(record).toMatchObject({ changes: ["drained", "text"].map((id) => ({ id, enabled: false })) });
});

test("a schedule keeps its stored spec while the spec's znode of format 7 is live", async () => {
  await open(formats[7]);
  const path = "/schedules/live";
  const names = (await client.children(path)).filter((name) => name !== "state");
  for (const name of names) await client.delete(`${path}/${name}`);
  const shown = await client.create(`${path}/${names.find((name) => name.startsWith("run-"))}`, null, {
    mode: "ephemeral",
  });
  const schedule = new Schedule(client, path, { every: "1h", id: "new" });
  const stop = new AbortController();
  const running = schedule.run(() => {}, { signal: stop.signal });
  const storedSpec = async (): Promise<unknown> => (await readSchedule(client, path))?.timetable;
  // A process with a spec that applies would store it before its second run.
  for (const _ of [1, 2]) {
    const at = await schedule.trigger();
    await eventually(async () =>
      expect(await schedule.history()).toContainEqual(expect.objectContaining({ at, outcome: "done" })),
    );
  }
  expect(await storedSpec()).toEqual({ every: "1d" });
  await client.delete(shown.path);
  await eventually(async () => expect(await storedSpec()).toEqual({ every: "1h" }));
  stop.abort();
  await running;
});

test("history() returns the moved run of a schedule of format 8", async () => {
  await open(formats[8]);
  const history = await new Schedule(client, "/schedules/moved", { cron: "0 0 2 1 *" }).history();
  expect(history.map(({ at, outcome }) => [at.toISOString(), outcome])).toEqual([["2025-01-02T00:00:00.000Z", "done"]]);
});
