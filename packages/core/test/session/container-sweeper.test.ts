import { ErrorCode, type Operation, type Stat } from "@quorate/protocol";
import { afterEach, describe, expect, it, vi } from "vitest";
import { flushMicrotasks, trackSettled } from "../../../../test/support/fake/turns.ts";
import type { Capability } from "../../src/driver/capability.ts";
import { ClosedError, SessionExpiredError } from "../../src/errors/client-errors.ts";
import { errorFromServer } from "../../src/errors/server-errors.ts";
import { ContainerSweeper, type SweeperLink } from "../../src/session/container-sweeper.ts";
import { connectCore, create, fakeTimersForEach, multi, remove } from "../support/open-core.ts";

const stat = { czxid: 1n, version: 0, aversion: 0, cversion: 0, numChildren: 0 } as Stat;
const advance = (ms: number) => vi.advanceTimersByTimeAsync(ms);
const fail = (code: number) => () => Promise.reject(errorFromServer(code));
const delay = (ms: number) => () => new Promise((resolve) => setTimeout(resolve, ms));
const deleted = ["getData", "delete"];
let sweeper: ContainerSweeper;

fakeTimersForEach();
afterEach(() => sweeper.close());

const add = (path: string) => sweeper.create(path, async () => ({ stat }));

/** Creates unused containers, by default just enough to start the sweep. */
async function fill(count = 128, prefix = "/"): Promise<void> {
  for (let index = 0; index < count; index++) await add(`${prefix}${index}`);
}

/** Connects a new sweeper. `stats` overrides a path's stat, and `before` runs before the response to `op path`. */
function open(...capabilities: Capability[]) {
  const sent: Operation[] = [];
  const stats: Record<string, Partial<Stat>> = {};
  const before: Record<string, () => unknown> = {};
  const pathOf = (operation: Operation) => ("path" in operation ? operation.path : "");
  const read = (operation: Operation) => ({ op: "getData", stat: { ...stat, ...stats[pathOf(operation)] } });
  const request = async (operation: Operation): Promise<object> => {
    sent.push(operation);
    await before[`${operation.op} ${pathOf(operation)}`.trim()]?.();
    return operation.op === "multiRead" ? { results: operation.operations.map(read) } : read(operation);
  };
  const link = { capabilities: new Set(capabilities), request } as SweeperLink;
  sweeper = new ContainerSweeper();
  sweeper.connected(link);
  const count = (name: string) => sent.filter(({ op }) => op === name).length;
  const ops = (path: string) => sent.filter((operation) => pathOf(operation) === path).map(({ op }) => op);
  return { link, sent, stats, before, count, ops };
}

async function sweep(): Promise<void> {
  await fill();
  await advance(3_000);
}

describe("the sweep", () => {
  it("starts at 128 unused containers, deletes them after 3 s, and then stops", async () => {
    const { sent, count } = open();
    const setTimer = vi.spyOn(globalThis, "setTimeout");
    for (let round = 0; round < 2; round++) {
      sent.length = 0;
      await fill(127);
      expect([sweeper.isBehind, vi.getTimerCount()]).toEqual([false, 0]);
      await add("/a");
      expect([sweeper.isBehind, setTimer.mock.results.at(-1)?.value.hasRef()]).toEqual([true, false]);
      await advance(2_999);
      expect(sent).toEqual([]);
      await advance(1);
      expect(sent[0]).toEqual({ op: "sync", path: "/" });
      expect(sent[1]).toEqual({ op: "getData", path: "/0", watch: false });
      expect(sent.at(-1)).toEqual({ op: "delete", path: "/a", version: 0 });
      expect([count("delete"), sweeper.isBehind, vi.getTimerCount()]).toEqual([128, false, 0]);
    }
  });

  it("has at most 8 batches of 128 in flight, and deletes only after the sync", async () => {
    const { before, count } = open("transactions", "multi-read");
    before["sync /"] = delay(10);
    await fill(1_025);
    await advance(3_000);
    expect(["sync", "multiRead", "multi"].map(count)).toEqual([8, 32, 0]);
    await advance(20);
    expect(["sync", "multi", "delete"].map(count)).toEqual([9, 8, 1]);
  });

  it("reads again and deletes individually after a failed transaction", async () => {
    const { before, ops } = open("transactions");
    before["multi"] = fail(ErrorCode.NOT_EMPTY);
    await sweep();
    expect(ops("/0")).toEqual(["getData", ...deleted]);
  });

  it.each<Capability>(["transactions", "multi-read"])("deletes a parent after its children with %s", async (name) => {
    const { sent, stats, ops } = open(name);
    stats["/a"] = { cversion: 256 };
    await add("/a");
    await fill(128, "/a/");
    await advance(3_000);
    expect([ops("/a"), sent.at(-1)]).toMatchObject([deleted, { path: "/a" }]);
  });

  it.each(["disconnected", "sessionLost"] as const)("waits for a connection after %s()", async (event) => {
    const { link, sent, count } = open();
    await fill();
    sweeper[event]();
    await advance(3_000);
    expect([sent, sweeper.isBehind]).toEqual([[], true]);
    sweeper.connected(link);
    await advance(1_000);
    expect(count("delete")).toBe(128);
  });

  it.each([
    ["was replaced", { czxid: 2n }, []],
    ["has new data", { version: 1 }, []],
    ["has a new ACL", { aversion: 1 }, []],
    ["has this client's child, until that is deleted", { cversion: 1, numChildren: 1 }, deleted],
  ])("keeps a container that %s", async (_, change, later) => {
    const { stats, ops } = open();
    await add("/a");
    sweeper.observe(multi(create("/a/x"), remove("/a/y")));
    stats["/a"] = change;
    await sweep();
    stats["/a"] = { cversion: 2 };
    sweeper.childDeleted("/a/x");
    await sweep();
    expect(ops("/a")).toEqual(["getData", ...later]);
  });

  it.each([
    ["succeeds", () => {}],
    ["fails", fail(ErrorCode.NO_NODE)],
  ])("postpones a container that is used during a read that %s", async (_, respond) => {
    const { before, ops } = open();
    before["getData /0"] = vi.fn().mockImplementationOnce(() => {
      sweeper.childDeleted("/0/x");
      return respond();
    });
    await sweep();
    await advance(3_000);
    expect(ops("/0")).toEqual(["getData", ...deleted]);
  });

  it.each([
    [21, "delete", errorFromServer(ErrorCode.NOT_EMPTY)],
    [21, "getData", new SessionExpiredError("expired")],
    [1, "delete", errorFromServer(ErrorCode.NO_AUTH)],
  ])("forgets a container after %i checks if %s fails with %s", async (checks, op, error) => {
    const { before, count } = open();
    before[`${op} /0`] = () => Promise.reject(error);
    await sweep();
    expect(count("sync")).toBe(1);
    await advance(63_000);
    expect(count("sync")).toBe(checks);
    sweeper.childDeleted("/0/x");
    await fill(127, "/b");
    expect(sweeper.isBehind).toBe(false);
  });
});

describe("observe()", () => {
  it.each([
    ["create", [], deleted],
    ["create2", [], deleted],
    ["createTtl", [], deleted],
    ["createContainer", [], ["getData"]],
    ["setData", ["getData"], ["getData", "getData"]],
  ])("of a child's %s leads to %j, and to %j after its delete", async (op, first, second) => {
    const { stats, ops } = open();
    stats["/a"] = { cversion: 2 };
    await add("/a");
    for (const path of ["/a/x", "/unknown/x"]) sweeper.observe({ op, path } as Operation);
    await sweep();
    expect(ops("/a")).toEqual(first);
    sweeper.observe(multi(remove("/a/x"), remove("/unknown/x")));
    await sweep();
    expect(ops("/a")).toEqual(second);
  });
});

describe("create()", () => {
  it("that fails tracks no new container, and keeps a known one", async () => {
    const { ops } = open();
    await add("/known");
    for (const path of ["/known", "/new"]) {
      const creating = sweeper.create(path, fail(ErrorCode.NODE_EXISTS));
      sweeper.childDeleted(`${path}/x`);
      await expect(creating).rejects.toMatchObject({ code: "NODE_EXISTS" });
    }
    await sweep();
    expect([ops("/known"), ops("/new")]).toEqual([deleted, []]);
  });

  it("counts only the children that are requested after the call", async () => {
    const { ops } = open();
    const creating = add("/a");
    sweeper.observe(create("/a/x"));
    await creating;
    await sweep();
    expect(ops("/a")).toEqual([]);
    await add("/a");
    await sweep();
    expect(ops("/a")).toEqual(deleted);
  });

  it("forgets the oldest container above 50,000", { timeout: 180_000 }, async () => {
    const { ops } = open();
    await fill();
    const pending = new Promise<never>(() => {});
    for (let index = 128; index <= 50_000; index++) void sweeper.create(`/${index}`, () => pending);
    await advance(3_000);
    expect([ops("/0"), ops("/1")]).toEqual([[], deleted]);
  });
});

describe("containers that other clients have used", () => {
  it("are left to the servers if they are few, even after the sweep deletes a child", async () => {
    const { stats, ops } = open();
    stats["/a"] = { cversion: 3, numChildren: 1 };
    await add("/a");
    await add("/a/b");
    sweeper.childDeleted("/a/x");
    await sweep();
    expect([ops("/a"), ops("/a/b"), vi.getTimerCount()]).toEqual([["getData"], deleted, 0]);
  });

  it("are deleted if they are many, empty and unchanged between two checks", async () => {
    const { stats, ops } = open();
    for (let index = 0; index < 128; index++) stats[`/${index}`] = { cversion: 2 };
    stats["/1"] = { cversion: 1, numChildren: 1 };
    await sweep();
    expect([sweeper.isBehind, vi.getTimerCount()]).toEqual([false, 1]);
    stats["/2"] = { cversion: 4 };
    sweeper.observe(create("/3/x"));
    sweeper.childDeleted("/4/x");
    await advance(3_000);
    sweeper.close();
    await sweeper.flush(100);
    expect(ops("/0")).toEqual(["getData", ...deleted]);
    expect(["/1", "/2", "/3", "/4"].map((path) => ops(path).length)).toEqual([2, 2, 1, 1]);
  });

  it("include the occupied containers of a lost session, but not its pending creates", async () => {
    const { link, stats, ops } = open();
    await fill();
    for (let index = 0; index < 128; index++) sweeper.observe(create(`/${index}/x`));
    void sweeper.create("/pending", () => new Promise(() => {}));
    stats["/0"] = { cversion: 2 };
    sweeper.sessionLost();
    sweeper.connected(link);
    expect(vi.getTimerCount()).toBe(1);
    await advance(6_000);
    expect([ops("/0"), ops("/pending")]).toEqual([["getData", ...deleted], []]);
  });
});

describe("after close()", () => {
  it("flush() deletes recently used containers without retries or remaining timers", async () => {
    const { before, count } = open();
    before["delete /0"] = fail(ErrorCode.NOT_EMPTY);
    sweeper.close();
    await fill();
    await sweeper.flush(100);
    expect([count("delete"), vi.getTimerCount()]).toEqual([128, 0]);
  });

  it.each([
    [50, []],
    [500, deleted],
  ])("flush(%i) waits for a sweep of 100 ms at most until its timeout", async (timeoutMs, expected) => {
    const { before, ops } = open();
    before["getData /0"] = delay(100);
    await sweep();
    await add("/a");
    sweeper.close();
    const flushing = trackSettled(sweeper.flush(timeoutMs));
    await advance(50);
    expect(flushing.state).toBe(timeoutMs === 50 ? "done" : "pending");
    await advance(50);
    expect([flushing.state, ops("/a"), vi.getTimerCount()]).toEqual(["done", expected, 0]);
  });
});

describe("SessionCore", () => {
  const reason = new ClosedError("done");

  async function connect(containers = 128, readOnly = false) {
    const opened = await connectCore({ readOnly });
    sweeper = opened.core.containers;
    await fill(containers);
    return opened;
  }

  it.each([false, true])("sweeps only on a writable server (readOnly: %s)", async (readOnly) => {
    const { session } = await connect(128, readOnly);
    await advance(3_000);
    expect(session.log.includes("sync /")).toBe(!readOnly);
    await session.serve();
  });

  it("reports requests and deleted znodes to the sweeper", async () => {
    const { session, call } = await connect(127);
    await call(create("/0/x"));
    await add("/a");
    await session.fireWatch("dataChanged", "/0/x");
    expect(sweeper.isBehind).toBe(false);
    await session.fireWatch("deleted", "/0/x");
    expect(sweeper.isBehind).toBe(true);
    await session.disconnect();
  });

  it("reports a disconnect, and a lost session once, to the sweeper", async () => {
    const { session } = await connect(0);
    const [disconnected, lost] = [vi.spyOn(sweeper, "disconnected"), vi.spyOn(sweeper, "sessionLost")];
    await session.disconnect();
    expect(disconnected).toHaveBeenCalledOnce();
    session.endNow();
    expect(lost).toHaveBeenCalledOnce();
    session.endNow();
    expect(lost).toHaveBeenCalledOnce();
  });

  it.each([
    [2_000, 1_000],
    [30_000, 5_000],
  ])("end() with a timeout of %i ms sweeps for at most %i ms", async (timeoutMs, flushMs) => {
    const { core, session } = await connect();
    const ending = core.end(reason, timeoutMs);
    await flushMicrotasks();
    expect([core.signal.reason, session.log[0], session.closeCalls]).toEqual([reason, "sync /", 0]);
    await advance(flushMs);
    expect(session.closing).toEqual({ timeoutMs: timeoutMs - flushMs, seek: true, reason });
    await ending;
  });

  it.each([
    ["a backlog", 127, 100],
    ["time", 128, 0],
    ["a connection", 128, 100],
  ])("end() closes the session immediately without %s", async (missing, containers, timeoutMs) => {
    const { core, session } = await connect(containers);
    if (missing === "a connection") await session.disconnect();
    void core.end(reason, timeoutMs);
    expect([session.closedFor, vi.getTimerCount()]).toEqual([reason, 0]);
  });
});
