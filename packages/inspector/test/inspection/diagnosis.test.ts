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
    moveServerClock(minute);
    expect(await codes()).toEqual(["queue-stalled /jobs"]);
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
