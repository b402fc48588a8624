import { type Client, connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { pauseSchedule, Schedule, triggerSchedule } from "@quorate/schedule";
import { Shards } from "@quorate/shards";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { type CheckOptions, checkTree } from "../../src/inspection/diagnosis/check-tree.ts";
import { Inspection, type InspectionOptions } from "../../src/inspection/inspection.ts";
import { scanItems } from "../../src/inspection/scan.ts";
import { Reader } from "./support/reader.ts";

const minute = 60_000;
let server: EmbeddedServer;
let client: Client;
/** The client of the recipes. Closing it stands for the death of their processes. */
let app: Client;
let stop: AbortController;

beforeEach(async () => {
  server = await EmbeddedServer.start();
  [client, app] = await Promise.all([connect(server.connectString), connect(server.connectString)]);
  stop = new AbortController();
});

afterEach(async () => {
  stop.abort();
  vi.restoreAllMocks();
  await Promise.all([client.close(), app.close()]);
  await server.close();
});

/** Moves the server's clock. The local wall clock and all timers stay as they are. */
function moveServerClock(ms: number): void {
  const origin = performance.timeOrigin;
  vi.spyOn(performance, "timeOrigin", "get").mockReturnValue(origin + ms);
}

async function codes(options: CheckOptions = {}): Promise<string[]> {
  const { problems } = await checkTree(client, "/", { confirmMs: 0, ...options });
  return problems.map(({ code, path }) => `${code} ${path}`);
}

async function retry(queue: Queue<number>, delayMs = 1): Promise<void> {
  await (await queue.take()).release({ delayMs });
}

function untilChildren(path: string, count: number): Promise<unknown> {
  return eventually(async () => expect(await client.children(path)).toHaveLength(count));
}

function inBackground(work: Promise<unknown>): void {
  work.catch(() => {});
}

function untilStopped({ signal }: { readonly signal: AbortSignal }): Promise<void> {
  return new Promise((resolve) => {
    for (const one of [signal, stop.signal]) one.addEventListener("abort", () => resolve());
  });
}

async function runSchedule(every: string, work: () => unknown = () => {}): Promise<void> {
  inBackground(new Schedule(app, "/backup", { every, id: "pod-1" }).run(async () => void (await work()), stop));
  await eventually(async () => expect(await client.exists("/backup/state")).toBeDefined());
}

async function runShards(on: Client, id: string, rebalanceDelayMs?: number): Promise<void> {
  inBackground(new Shards(on, "/work", { count: 4, id, rebalanceDelayMs }).run(untilStopped, stop));
  await eventually(async () => {
    const [item] = (await scanItems(client, "/work")).items;
    const ids = item?.kind === "shards" ? Object.values(item.owners).map((owner) => owner.id) : [];
    expect(ids).toHaveLength(4);
    return expect(ids.filter((owner) => owner === id).length).toBeGreaterThanOrEqual(2);
  });
}

async function lead(on: Client, path: string): Promise<void> {
  await new LeaderLatch(on, path).terms(stop).next();
}

async function contend(): Promise<{ release(): Promise<unknown> }> {
  const lease = await new Mutex(app, "/lock", { id: "anna" }).acquire();
  for (const [index, id] of ["boris", "clara"].entries()) {
    inBackground(new Mutex(app, "/lock", { id }).acquire(stop));
    await untilChildren("/lock", index + 2);
  }
  return lease;
}

const contender = { mode: "ephemeral-sequential", parents: true } as const;

async function backlog(): Promise<Queue<number>> {
  const queue = new Queue<number>(app, "/jobs");
  await queue.putMany([1, 2, 3, 4, 5]);
  return queue;
}

/** Runs an action before the nth read of a znode. */
function beforeRead(path: string, nth: number, action: () => Promise<unknown>): void {
  const get = client.get.bind(client);
  let reads = 0;
  vi.spyOn(client, "get").mockImplementation(async (at, options) => {
    if (at === path && ++reads === nth) await action();
    return get(at, options);
  });
}

describe("checkTree()", () => {
  test("reports a schedule whose processes are gone, unless it is paused without waiting triggers", async () => {
    await runSchedule("1000d");
    expect(await codes()).toEqual([]);
    await app.close();
    expect(await codes()).toEqual(["schedule-no-processes /backup"]);
    await pauseSchedule(client, "/backup");
    expect(await codes()).toEqual([]);
    await triggerSchedule(client, "/backup");
    expect(await codes()).toEqual(["schedule-no-processes /backup"]);
  });

  test("reports a schedule as overdue after a minute if its process does not start the next run", async () => {
    let isRunning = false;
    await runSchedule("1s", () => {
      isRunning = true;
      return untilStopped(stop);
    });
    await eventually(() => expect(isRunning).toBe(true));
    expect(await codes()).toEqual([]);
    moveServerClock(2 * minute);
    expect(await codes()).toEqual(["schedule-overdue /backup"]);
    expect(await codes({ overdueAfterMs: 10 * minute })).toEqual([]);
    await pauseSchedule(client, "/backup");
    expect(await codes()).toEqual([]);
    await triggerSchedule(client, "/backup");
    moveServerClock(2 * minute);
    expect(await codes()).toEqual(["schedule-overdue /backup"]);
  });

  test("reports a schedule whose last run failed", async () => {
    await runSchedule("1000d", () => Promise.reject(new Error("disk full")));
    await triggerSchedule(client, "/backup");
    await eventually(async () => expect(await codes()).toEqual(["schedule-run-failed /backup"]));
  });

  test("reports 300 waiting items without a consumer after 30 s, and counts no delayed item", async () => {
    const queue = new Queue<number>(app, "/jobs");
    await Promise.all(Array.from({ length: 300 }, (_, index) => queue.put(index)));
    await queue.put(0, { delayMs: 60 * minute });
    await new Queue<number>(app, "/later").put(0, { delayMs: 60 * minute });
    expect(await codes({ stalledAfterMs: 10 * minute })).toEqual([]);
    moveServerClock(minute);
    const { problems } = await checkTree(client, "/", { confirmMs: 0 });
    expect(problems).toMatchObject([{ path: "/jobs", message: "stalled: 300 items waiting and no consumer" }]);
  });

  test("does not report an old backlog while an item is claimed, or soon after one was acknowledged", async () => {
    const queue = new Queue<number>(app, "/jobs");
    await Promise.all([1, 2, 3].map((value) => queue.put(value)));
    moveServerClock(10 * minute);
    const item = await queue.take();
    expect(await codes()).toEqual([]);
    await client.create("/other");
    await item.ack();
    expect(await codes()).toEqual([]);
    await client.create("/dates-the-ack");
    moveServerClock(minute);
    expect(await codes()).toEqual(["queue-stalled /jobs"]);
  });

  test("reports a consumer that hangs while items wait, but not if it has claimed the only item", async () => {
    await new Queue<number>(app, "/single").put(1);
    await new Queue<number>(app, "/single").take();
    await (await backlog()).take();
    moveServerClock(minute);
    const { problems } = await checkTree(client, "/", { confirmMs: 0 });
    expect(problems).toMatchObject([
      { path: "/jobs", message: "stalled: 4 items waiting, 1 claimed and none finished" },
    ]);
  });

  /** Each stops an item after a deletion that no later write dates, and returns a function that makes progress. */
  const undated: Record<string, () => Promise<() => Promise<unknown>>> = {
    "queue-stalled /jobs": async () => {
      const queue = await backlog();
      const item = await queue.take();
      moveServerClock(10 * minute);
      await item.ack();
      return async () => (await queue.take()).ack();
    },
    "lock-blocked /lock": async () => {
      const name = (): Promise<unknown> => app.create(`/lock/_c_${crypto.randomUUID()}-lock-`, null, contender);
      for (let count = 0; count < 4; count++) await name();
      const release = async (): Promise<unknown> => {
        const names = (await client.children("/lock")).toSorted((a, b) => a.slice(-10).localeCompare(b.slice(-10)));
        return app.delete(`/lock/${names[0]}`);
      };
      moveServerClock(10 * minute);
      await release();
      return release;
    },
  };

  describe.for(Object.entries(undated))("if no znode dates the last progress, for %s", ([problem, arrange]) => {
    test("leaves it undecided without time to poll", async () => {
      await arrange();
      const { problems, undecided } = await checkTree(client, "/", { confirmMs: 0 });
      expect([problems, undecided.map(({ code, path }) => `${code} ${path}`)]).toEqual([[], [problem]]);
    });

    test("stops polling at the next progress", async () => {
      const progress = await arrange();
      beforeRead(problem.split(" ")[1] ?? "", 4, progress);
      const checked = await checkTree(client, "/", { confirmMs: 0, pollForMs: 60 * minute });
      expect(checked).toMatchObject({ problems: [], undecided: [] });
    });

    test("reports it after it has seen no progress for the threshold", async () => {
      await arrange();
      expect(await codes({ stalledAfterMs: 50, blockedAfterMs: 50, pollForMs: minute })).toEqual([problem]);
    });

    test("reports it without polling if a later write is older than the threshold", async () => {
      await arrange();
      await client.create("/other");
      moveServerClock(10 * minute);
      expect(await codes()).toEqual([problem]);
    });

    test("the page does not report it at its start", async () => {
      await arrange();
      await client.create("/services/mail", null, { parents: true });
      const reader = new Reader(await Inspection.open(client, { signal: stop.signal }));
      await eventually(() => expect(reader.updates.flatMap(({ problems = [] }) => problems)).not.toEqual([]));
      expect(reader.updates.flatMap(({ problems = [] }) => problems)).toMatchObject([{ path: "/services/mail" }]);
    });
  });

  test("does not take a claim that is released again for progress", async () => {
    await backlog();
    const [name] = await client.children("/jobs/items");
    const claim = (): Promise<unknown> =>
      app.create(`/jobs/claims/${name}`, null, { mode: "ephemeral", parents: true });
    moveServerClock(10 * minute);
    await claim();
    beforeRead("/jobs", 2, () => app.delete(`/jobs/claims/${name}`).then(claim));
    expect(await codes({ stalledAfterMs: 50, pollForMs: minute })).toEqual(["queue-stalled /jobs"]);
  });

  test.for([0, 1])("does not take a retry for progress, after %i acks", async (acks) => {
    const queue = await backlog();
    if (acks > 0) await (await queue.take()).ack();
    moveServerClock(10 * minute);
    await retry(queue);
    beforeRead("/jobs", 2, () => retry(queue));
    expect(await codes({ stalledAfterMs: 50, pollForMs: minute })).toEqual(["queue-stalled /jobs"]);
  });

  test("reports a missing consumer only if no job was retried lately", async () => {
    const message = async () => (await checkTree(client, "/", { confirmMs: 0 })).problems[0]?.message;
    const queue = await backlog();
    moveServerClock(10 * minute);
    await retry(queue, 60 * minute);
    expect(await message()).toBe("stalled: 4 items waiting, 1 retried and none finished");
    moveServerClock(10 * minute);
    expect(await message()).toBe("stalled: 4 items waiting and no consumer");
  });

  test.for([
    { outcome: "retried", expected: ["queue-stalled /jobs"] },
    { outcome: "acked", expected: [] },
  ])(
    "reports $expected if a failing job is $outcome between its listing and its read",
    async ({ outcome, expected }) => {
      const queue = new Queue<number>(app, "/jobs", { maxAttempts: Number.POSITIVE_INFINITY });
      await queue.put(1);
      await retry(queue);
      await retry(queue);
      moveServerClock(10 * minute);
      const get = client.get.bind(client);
      vi.spyOn(client, "get").mockImplementation(async (at, options) => {
        if (at.startsWith("/jobs/items/")) await (outcome === "acked" ? (await queue.take()).ack() : retry(queue));
        return get(at, options);
      });
      expect(await codes()).toEqual(expected);
    },
  );

  test("reports a job in its backoff after its second failure, but not after its first or if it is deferred", async () => {
    const [once, twice] = [new Queue<number>(app, "/once"), new Queue<number>(app, "/twice")];
    await Promise.all([once.put(1), twice.put(1)]);
    await retry(twice);
    const deferred = new Queue<number>(app, "/deferred");
    await deferred.put(1);
    await retry(deferred);
    await Promise.all([retry(once, 1.5 * minute), retry(twice, 1.5 * minute), retry(deferred, 60 * minute)]);
    const counts = await Promise.all([once, twice, deferred].map((queue) => queue.progress()));
    expect(counts.map(({ waiting }) => waiting)).toEqual([0, 1, 0]);
    expect(await codes()).toEqual([]);
    moveServerClock(minute);
    const { problems } = await checkTree(client, "/", { confirmMs: 0 });
    expect(problems).toMatchObject([
      { path: "/twice", message: "stalled: 1 item waiting, 1 retried and none finished" },
    ]);
  });

  test("sees a retry as progress if its consumer has no write permission for the directory", async () => {
    const queue = await backlog();
    await client.setAcl("/jobs/items", [{ id: { scheme: "world", id: "anyone" }, perms: 29 }]);
    moveServerClock(10 * minute);
    await retry(queue, minute);
    expect([await codes(), await queue.stats()]).toMatchObject([[], { ready: 4, delayed: 1 }]);
  });

  test("does not report a shard whose owner has left at an unknown time", async () => {
    await runShards(app, "anna");
    const { tree } = await scanItems(client, "/work");
    await app.close();
    // The same znodes, without a process that would take the shard again.
    for (const { path, data, stat } of tree.znodes()) {
      if (stat.ephemeralOwner !== 0n) await client.create(path, data, { mode: "ephemeral", parents: true });
    }
    moveServerClock(minute);
    await client.delete(`/work/0/${tree.children("/work/0")[0]}`);
    const checked = await checkTree(client, "/", { confirmMs: 0 });
    expect(checked).toMatchObject({ problems: [], undecided: [{ code: "shards-unowned" }] });
  });

  test("drops a problem that is gone when the item is read again", async () => {
    const queue = new Queue<number>(app, "/jobs");
    await Promise.all([1, 2].map((value) => queue.put(value)));
    moveServerClock(10 * minute);
    const get = client.get.bind(client);
    let reads = 0;
    vi.spyOn(client, "get").mockImplementation(async (path, options) => {
      if (path === "/jobs" && ++reads === 2) await (await queue.take()).ack();
      return get(path, options);
    });
    expect(await codes()).toEqual([]);
    expect(reads).toBe(2);
  });

  test("reports a lock that is held for 14 minutes only if it has waiters, and not its next holder", async () => {
    await new Mutex(app, "/alone").acquire();
    const lease = await contend();
    expect(await codes()).toEqual([]);
    moveServerClock(14 * minute);
    const { problems } = await checkTree(client, "/", { confirmMs: 0 });
    expect(problems).toMatchObject([{ code: "lock-blocked", message: "held too long by anna, with 2 waiters" }]);
    await client.create("/other");
    await lease.release();
    expect(await codes()).toEqual([]);
  });

  test("reports no age by a local clock that is ahead of the servers'", async () => {
    moveServerClock(-60 * minute);
    await contend();
    expect(await codes()).toEqual([]);
  });

  test("reports shards whose members are all gone", async () => {
    await runShards(app, "anna");
    moveServerClock(minute);
    expect(await codes()).toEqual([]);
    await app.close();
    expect(await codes()).toEqual(["shards-unowned /work"]);
  });

  test("reports the shards of an absent member only after its rebalanceDelayMs", async () => {
    await runShards(client, "anna");
    await runShards(app, "boris", 10 * minute);
    await app.close();
    await eventually(async () =>
      expect(Buffer.from((await client.get("/work/members")).data ?? []).toString()).toContain("leftAt"),
    );
    moveServerClock(5 * minute);
    expect(await codes()).toEqual([]);
    // The planner's timer has not fired, as if it were stuck.
    moveServerClock(6 * minute);
    expect(await codes()).toEqual(["shards-unowned /work"]);
  });

  test("reports a shard without an owner only after unownedAfterMs, while the group has members", async () => {
    await runShards(client, "anna");
    await runShards(app, "boris", 10 * minute);
    await app.close();
    await eventually(async () =>
      expect(Buffer.from((await client.get("/work/members")).data ?? []).toString()).toContain("leftAt"),
    );
    // Five minutes after the end of the absent member's rebalanceDelayMs.
    moveServerClock(15 * minute);
    expect(await codes({ unownedAfterMs: 8 * minute })).toEqual([]);
    expect(await codes({ unownedAfterMs: 2 * minute })).toEqual(["shards-unowned /work"]);
  });

  test("reports an election without candidates and services without enabled instances, but no idle lock", async () => {
    await lead(app, "/leaders/billing");
    await new Mutex(app, "/locks/idle").acquire();
    await new ServiceRegistry(app).register({ name: "orders", address: "10.0.0.1", port: 80 });
    await new ServiceRegistry(client).register({ name: "mail", address: "10.0.0.1", port: 80, enabled: false });
    expect(await codes()).toEqual(["service-no-instances /services/mail"]);
    await app.close();
    expect(await codes()).toEqual([
      "election-no-candidates /leaders/billing",
      "service-no-instances /services/mail",
      "service-no-instances /services/orders",
    ]);
  });

  test("names a failing callback in the advice for an election without candidates", async () => {
    await lead(app, "/leaders/billing");
    await app.close();
    const { problems } = await checkTree(client, "/", { confirmMs: 0 });
    expect(problems).toMatchObject([{ advice: [expect.stringContaining("failing callback")] }]);
  });

  test("leaves no znode behind, and uses the local clock without write permission", async () => {
    moveServerClock(-14 * minute);
    await contend();
    expect(await checkTree(client, "/")).toMatchObject({ clock: "server", problems: [] });
    expect((await client.children("/")).toSorted()).toEqual(["lock", "zookeeper"]);
    await client.setAcl("/", [{ id: { scheme: "world", id: "anyone" }, perms: 1 }]);
    const checked = await checkTree(client, "/", { confirmMs: 0 });
    expect(checked).toMatchObject({ clock: "local", problems: [{ code: "lock-blocked" }] });
  });

  test("does not diagnose an item that it has read only in part", async () => {
    await runShards(app, "anna");
    moveServerClock(minute);
    for (let maxNodes = 1; maxNodes < 12; maxNodes++) {
      const checked = await checkTree(client, "/", { confirmMs: 0, maxNodes });
      expect([checked.truncated, checked.tree.size, checked.problems]).toEqual([true, maxNodes, []]);
    }
    await client.setAcl("/work/0", [{ id: { scheme: "world", id: "anyone" }, perms: 30 }]);
    expect(await checkTree(client, "/", { confirmMs: 0 })).toMatchObject({ unreadable: ["/work/0"], problems: [] });
  });
});

describe("the problems of an inspection", () => {
  async function watch(options: InspectionOptions): Promise<(expected: readonly string[]) => Promise<unknown>> {
    const reader = new Reader(await Inspection.open(client, { ...options, signal: stop.signal }));
    await eventually(() => expect(reader.last?.complete).toBe(true));
    return (expected) =>
      eventually(() => {
        const { problems } = reader.updates.findLast((update) => update.problems !== undefined) ?? {};
        return expect(problems?.map(({ code, path }) => `${code} ${path}`)).toEqual(expected);
      });
  }

  test("gain a lock and a queue when their thresholds pass without any change, and lose them on progress", async () => {
    const shows = await watch({ blockedAfterMs: 1_500, stalledAfterMs: 1_500 });
    const queue = new Queue<number>(app, "/jobs");
    await queue.put(1);
    await contend();
    await shows(["queue-stalled /jobs", "lock-blocked /lock"]);
    await queue.take();
    await shows(["lock-blocked /lock"]);
    await app.close();
    await shows(["queue-stalled /jobs"]);
  });

  test("gain a queue whose consumer hangs, and lose it when no item waits", async () => {
    const queue = await backlog();
    await queue.take();
    const shows = await watch({ stalledAfterMs: 50 });
    await shows(["queue-stalled /jobs"]);
    for (let count = 0; count < 4; count++) await queue.take();
    await shows([]);
  });

  test("lose a stalled queue at its first claim, but not at a second claim of the same item", async () => {
    await backlog();
    const claim = `/jobs/claims/${(await client.children("/jobs/items"))[0]}`;
    const shows = await watch({});
    moveServerClock(10 * minute);
    await client.create("/other");
    await shows(["queue-stalled /jobs"]);
    await app.create(claim, null, { mode: "ephemeral", parents: true });
    await shows([]);
    moveServerClock(10 * minute);
    await app.delete(claim);
    await app.create(claim, null, { mode: "ephemeral", parents: true });
    await client.create("/services/mail", null, { parents: true });
    await shows(["queue-stalled /jobs", "service-no-instances /services/mail"]);
  });

  test("keep a stalled queue while its jobs are retried, and lose it when one ends", async () => {
    const queue = await backlog();
    const shows = await watch({ stalledAfterMs: 5 * minute });
    await retry(queue);
    await client.create("/services/a", null, { parents: true });
    await shows(["service-no-instances /services/a"]);
    moveServerClock(10 * minute);
    await client.create("/other");
    await shows(["queue-stalled /jobs", "service-no-instances /services/a"]);
    for (let count = 0; count < 8; count++) await retry(queue);
    await client.create("/services/b");
    const services = ["service-no-instances /services/a", "service-no-instances /services/b"];
    await shows(["queue-stalled /jobs", ...services]);
    await (await queue.take()).ack();
    await shows(services);
  });

  test("keep every kind of problem beyond the limit of 1,000", async () => {
    await client.create("/leaders");
    await Promise.all(Array.from({ length: 1_001 }, (_, index) => client.create(`/leaders/job-${index}`)));
    await client.create("/services/mail", null, { parents: true });
    const reader = new Reader(await Inspection.open(client, { signal: stop.signal }));
    await eventually(() => {
      const { problems = [] } = reader.updates.findLast((update) => update.problems !== undefined) ?? {};
      return expect([problems.length, problems.at(-1)?.path]).toEqual([1_000, "/services/mail"]);
    });
  });

  test("keep an election without candidates, at any path, after the servers have removed its directory", async () => {
    await lead(app, "/billing");
    const shows = await watch({});
    await app.close();
    await shows(["election-no-candidates /billing"]);
    server.reapContainers();
    await client.create("/services/mail", null, { parents: true });
    await shows(["election-no-candidates /billing", "service-no-instances /services/mail"]);
    await lead(client, "/billing");
    await client.create("/services/mail/settings");
    await shows([]);
  });

  test("use the servers' clock once any client has written", async () => {
    await contend();
    const shows = await watch({});
    moveServerClock(14 * minute);
    await client.create("/other");
    await shows(["lock-blocked /lock"]);
  });

  test.each([0, 1.5, "5m", null])("cannot have the threshold %j", async (value) => {
    const opening = Inspection.open(client, { stalledAfterMs: value as number });
    await expect(opening).rejects.toThrow(/stalledAfterMs must be/);
  });
});

test.for([-60, 60])("updates() corrects loadedMs once a write shows a clock offset of %i minutes", async (offset) => {
  const reader = new Reader(await Inspection.open(client, { signal: stop.signal }));
  await eventually(() => reader.last?.complete === true);
  const localMs = Number(reader.last?.loadedMs);
  moveServerClock(offset * minute);
  await contend();
  await eventually(() => reader.holds.length > 0);
  expect((Number(reader.last?.loadedMs) - localMs) / minute).toBeCloseTo(offset, -1);
});

test("the page reports an unknown znode among a queue's items from its creation until its deletion", async () => {
  await new Queue(app, "/jobs").put(1, { delayMs: 60 * minute });
  const reader = new Reader(await Inspection.open(client, { signal: stop.signal }));
  const latest = () => reader.updates.findLast(({ problems }) => problems !== undefined)?.problems;
  await eventually(() => reader.updates.length > 0);
  await app.create("/jobs/items/order-17");
  await eventually(() => expect(latest()).toMatchObject([{ code: "queue-unknown-znodes", path: "/jobs", count: 1 }]));
  await app.delete("/jobs/items/order-17");
  await eventually(() => expect(latest()).toEqual([]));
});
