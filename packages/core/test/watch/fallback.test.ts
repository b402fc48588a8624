import type { Operation, Stat, WatchEventType } from "@quorate/protocol";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { stat } from "../../../../test/support/fake/stat.ts";
import { allCapabilities } from "../../src/driver/capabilities.ts";
import type { Capability } from "../../src/driver/capability.ts";
import { UnsupportedError } from "../../src/errors/client-errors.ts";
import { NoAuthError, NoNodeError } from "../../src/errors/server-errors.ts";
import type { Watch, WatchMode } from "../../src/watch/watch.ts";
import { WatchHub } from "../../src/watch/watch-hub.ts";
import { FakeLink, settle } from "./fake-link.ts";

let hub: WatchHub;
let link: FakeLink;
let seen: string[];

beforeEach(() => {
  hub = new WatchHub();
  link = new FakeLink();
  seen = [];
  hub.connected(link);
});

/** The server state from which the responses are built. */
type Tree = Record<string, Stat>;

async function respond(tree: Tree): Promise<void> {
  const operation = link.open[0]?.operation as Operation & { path: string };
  if (operation.op === "addWatch") return link.answer(new UnsupportedError("unknown"));
  if (operation.op === "removeWatches") return link.answer();
  const found = tree[operation.path];
  if (found === undefined) return link.answer(new NoNodeError(-101));
  const names = Object.keys(tree)
    .filter((path) => path.slice(0, path.lastIndexOf("/")) === operation.path)
    .map((path) => path.slice(path.lastIndexOf("/") + 1));
  return link.answer({ data: null, stat: found, children: names });
}

async function respondToAll(tree: Tree): Promise<void> {
  while (link.open.length > 0) await respond(tree);
}

async function open(mode: WatchMode, tree: Tree): Promise<Watch> {
  const watch = hub.watch("/r", { mode });
  const read = async (): Promise<void> => {
    for await (const event of watch) seen.push(`${event.type} ${event.path}${"zxid" in event ? ` ${event.zxid}` : ""}`);
  };
  read().catch((error: Error) => seen.push(error.name));
  await respondToAll(tree);
  await watch.ready;
  link.takeLog();
  return watch;
}

async function dispatch(type: WatchEventType, path: string): Promise<void> {
  hub.dispatch({ type, path, zxid: -1n });
  await settle();
}

const [root, a, b] = [stat({ czxid: 1 }), stat({ czxid: 2 }), stat({ czxid: 3 })];
const whole = { "/r": root, "/r/a": a, "/r/a/b": b };

describe("watch() on a server without persistent watches", () => {
  it("falls back to one-shot watches and sends no more addWatch in that session", async () => {
    const watch = hub.watch("/r");
    await respond({});
    expect(link.takeLog()).toEqual(["addWatch /r persistent", "exists /r watch"]);
    await respond({ "/r": root });
    await watch.ready;
    hub.watch("/x", { mode: "children" });
    expect(link.takeLog()).toEqual(["getChildren2 /x watch"]);
    hub.sessionEnded();
    link = new FakeLink();
    hub.connected(link);
    expect(link.takeLog()).toEqual(["addWatch /r persistent", "addWatch /x persistent"]);
  });

  it("shares one-shot watches within a mode, and removes them when the last subscriber closes", async () => {
    const first = await open("node", { "/r": root });
    const second = hub.watch("/r");
    await second.ready;
    expect(link.takeLog()).toEqual([]);
    await first.close();
    expect(link.takeLog()).toEqual([]);
    await second.close();
    expect(link.takeLog()).toEqual(["removeWatches /r data"]);
  });

  it("sets a server-side watch for a once() that relied on the rejected persistent watch", async () => {
    hub.watch("/r");
    const received: string[] = [];
    hub.once(link, { kind: "data", path: "/r" }, ({ type }) => received.push(type));
    await respondToAll({ "/r": root });
    expect(link.takeLog()).toEqual(["addWatch /r persistent", "getData /r", "exists /r watch", "getData /r watch"]);
    await dispatch("dataChanged", "/r");
    expect(received).toEqual(["dataChanged"]);
  });

  it("emits resync after a reconnect, followed by the missed change", async () => {
    await open("node", { "/r": root });
    await link.disconnect();
    link.connect();
    hub.connected(link);
    await dispatch("dataChanged", "/r");
    await respondToAll({ "/r": stat({ czxid: 1, mzxid: 9 }) });
    expect(seen).toEqual(["resync /r", "dataChanged /r 9"]);
  });

  it("retries a read that was lost with the connection", async () => {
    await open("node", { "/r": root });
    await dispatch("dataChanged", "/r");
    await link.disconnect();
    link.takeLog();
    link.connect();
    hub.connected(link);
    await settle();
    expect(link.takeLog()).toEqual(["exists /r watch"]);
    await respondToAll({ "/r": stat({ czxid: 1, mzxid: 9 }) });
    expect(seen).toEqual(["resync /r", "dataChanged /r 9"]);
  });

  it("ends with the error if the server rejects a read", async () => {
    const watch = await open("children", { "/r": root });
    await dispatch("childrenChanged", "/r");
    await link.answer(new NoAuthError(-102));
    expect(seen).toEqual(["NoAuthError"]);
    expect(watch.current).toBe(false);
  });
});

describe("one-shot fallback in node mode", () => {
  it.each([
    ["dataChanged", stat({ czxid: 1, mzxid: 9 }), ["dataChanged /r 9"]],
    ["deleted", undefined, ["deleted /r -1"]],
    ["deleted", stat({ czxid: 8 }), ["deleted /r -1", "created /r 8"]],
    ["dataChanged", undefined, ["deleted /r -1"]],
  ] as const)("derives the changes from the current state after a %s event", async (type, now, expected) => {
    await open("node", { "/r": root });
    await dispatch(type, "/r");
    await respondToAll(now === undefined ? {} : { "/r": now });
    expect(seen).toEqual(expected);
  });

  it("reports a znode that was created and deleted before it could be read", async () => {
    await open("node", {});
    await dispatch("created", "/r");
    await respondToAll({});
    expect(seen).toEqual(["created /r -1", "deleted /r -1"]);
  });
});

describe("one-shot fallback in children mode", () => {
  it("waits for a missing znode to be created, then lists it", async () => {
    await open("children", {});
    await dispatch("created", "/r");
    await respondToAll({ "/r": stat({ czxid: 1, pzxid: 2 }) });
    expect(seen).toEqual(["created /r 1", "childrenChanged /r 2"]);
    await dispatch("deleted", "/r");
    await respondToAll({});
    await dispatch("created", "/r");
    await respondToAll({ "/r": stat({ czxid: 5 }) });
    expect(seen.slice(2)).toEqual(["deleted /r -1", "created /r 5"]);
  });

  it("reports a znode that is deleted between exists and getChildren", async () => {
    await open("children", {});
    await dispatch("created", "/r");
    await respond({ "/r": stat({ czxid: 1, pzxid: 1 }) });
    await respondToAll({});
    expect(seen).toEqual(["created /r 1", "deleted /r -1"]);
  });

  it("reports only the delete of a new znode that has had children", async () => {
    await open("children", {});
    await dispatch("created", "/r");
    await respond({ "/r": stat({ czxid: 1, pzxid: 1 }) });
    await respondToAll({ "/r": stat({ czxid: 1, pzxid: 2 }) });
    seen = [];
    await dispatch("deleted", "/r");
    await respondToAll({});
    expect(seen).toEqual(["deleted /r -1"]);
  });

  it("reports nothing about a znode that comes and goes before the watch is armed", async () => {
    const watch = hub.watch("/r", { mode: "children" });
    await respond({});
    await respond({});
    await respond({ "/r": root });
    await respondToAll({});
    const next = watch[Symbol.asyncIterator]().next();
    await watch.close();
    expect((await next).done).toBe(true);
  });

  it("finds a znode that is created between getChildren and exists", async () => {
    const watch = hub.watch("/r", { mode: "children" });
    await respond({});
    await respond({});
    await respond({ "/r": root });
    expect(link.takeLog().slice(-2)).toEqual(["removeWatches /r data", "getChildren2 /r watch"]);
    await respondToAll({ "/r": root });
    await watch.ready;
  });
});

describe("one-shot fallback in recursive mode", () => {
  it("watches the data and the children of every znode", async () => {
    const watch = hub.watch("/r", { mode: "recursive" });
    await respondToAll(whole);
    await watch.ready;
    expect(link.takeLog()).toEqual(
      ["addWatch /r recursive"].concat(
        ["/r", "/r/a", "/r/a/b"].flatMap((path) => [`exists ${path} watch`, `getChildren2 ${path} watch`]),
      ),
    );
  });

  it("reports a new znode and its descendants", async () => {
    await open("recursive", { "/r": root });
    await dispatch("childrenChanged", "/r");
    await respondToAll(whole);
    expect(seen).toEqual(["created /r/a 2", "created /r/a/b 3"]);
  });

  it("reports deleted znodes deepest first and removes their watches", async () => {
    await open("recursive", whole);
    for (const path of ["/r/a/b", "/r/a"]) await dispatch("deleted", path);
    await dispatch("childrenChanged", "/r");
    await respondToAll({ "/r": root });
    expect(seen).toEqual(["deleted /r/a/b -1", "deleted /r/a -1"]);
    // The `exists` reads of the deleted znodes set watches for their recreation.
    expect(link.takeLog()).toEqual([
      ...["/r/a/b", "/r/a"].flatMap((path) => [`exists ${path} watch`, `getChildren2 ${path} watch`]),
      "getChildren2 /r watch",
      "removeWatches /r/a/b data",
      "removeWatches /r/a data",
    ]);
  });

  it("lists a recreated znode again, even if it has already listed the new one", async () => {
    const watch = hub.watch("/r", { mode: "recursive" });
    await respond({});
    await respond({ "/r": root });
    await link.disconnect();
    link.connect();
    hub.connected(link);
    await settle();
    const now = { "/r": stat({ czxid: 8 }), "/r/a": stat({ czxid: 9 }) };
    await respondToAll(now);
    await watch.ready;
    const read = async (): Promise<void> => {
      for await (const { type, path } of watch) seen.push(`${type} ${path}`);
    };
    void read();
    // The server reports the recreation this way when the driver rearms the first watch.
    await dispatch("dataChanged", "/r");
    await respondToAll(now);
    expect(seen).toEqual(["deleted /r/a", "deleted /r", "created /r", "created /r/a"]);
    await dispatch("dataChanged", "/r/a");
    await respondToAll({ ...now, "/r/a": stat({ czxid: 9, mzxid: 11 }) });
    expect(seen.at(-1)).toBe("dataChanged /r/a");
  });

  it("reports a znode that is recreated before its parent is listed", async () => {
    await open("recursive", whole);
    await dispatch("deleted", "/r/a");
    await respond({ "/r": root });
    await respondToAll({ "/r": root, "/r/a": stat({ czxid: 8 }), "/r/a/c": stat({ czxid: 9 }) });
    await dispatch("childrenChanged", "/r");
    await respondToAll({ "/r": root, "/r/a": stat({ czxid: 8 }), "/r/a/c": stat({ czxid: 9 }) });
    await dispatch("created", "/r/a");
    await respondToAll({ "/r": root, "/r/a": stat({ czxid: 8 }), "/r/a/c": stat({ czxid: 9 }) });
    expect(seen.slice(0, 2)).toEqual(["deleted /r/a/b -1", "deleted /r/a -1"]);
    expect(seen.slice(2).sort()).toEqual(["created /r/a 8", "created /r/a/c 9"]);
  });

  it("sends no more reads after close()", async () => {
    const watch = hub.watch("/r", { mode: "recursive" });
    await respond({});
    link.takeLog();
    await watch.close();
    await respondToAll(whole);
    expect(link.takeLog()).toEqual(["removeWatches /r data", "removeWatches /r children"]);
  });

  it("skips the descendants of a znode that it may not list", async () => {
    const watch = hub.watch("/r", { mode: "recursive" });
    for (const step of [{}, { "/r": root, "/r/a": a }, { "/r": root, "/r/a": a }, { "/r": root, "/r/a": a }])
      await respond(step);
    expect(link.takeLog().at(-1)).toBe("getChildren2 /r/a watch");
    await link.answer(new NoAuthError(-102));
    await watch.ready;
  });

  it("survives an unreadable child, and reports it before its descendants once it is readable", async () => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    await open("recursive", { "/r": root });
    await dispatch("childrenChanged", "/r");
    await respond(whole);
    await link.answer(new NoAuthError(-102));
    await respondToAll(whole);
    expect(seen).toEqual([]);
    await vi.advanceTimersByTimeAsync(30_000);
    await respondToAll(whole);
    expect(seen).toEqual(["created /r/a 2", "created /r/a/b 3"]);
  });

  it("emits no events for the znodes found in the initial traversal", async () => {
    const watch = hub.watch("/r", { mode: "recursive" });
    const read = async (): Promise<void> => {
      for await (const { type, path } of watch) seen.push(`${type} ${path}`);
    };
    void read();
    await respond({});
    await respond({ "/r": root });
    await respond(whole);
    await dispatch("childrenChanged", "/r");
    await respondToAll({ ...whole, "/r/new": stat({ czxid: 7 }) });
    await watch.ready;
    expect(seen).toEqual(["created /r/new"]);
  });
});

describe("moving between servers with and without persistent watches", () => {
  async function moveTo(capabilities: ReadonlySet<Capability>): Promise<void> {
    await link.disconnect();
    link.capabilities = capabilities;
    link.connect();
    hub.connected(link);
    await settle();
  }

  it.each<WatchMode>(["node", "children", "recursive"])("keeps a %s watch working and emits resync", async (mode) => {
    const old = new Set(
      [...allCapabilities].filter((each) => !["persistent-watches", "remove-watches"].includes(each)),
    );
    const watch = hub.watch("/r", { mode });
    const read = async (): Promise<void> => {
      for await (const event of watch) seen.push(event.type);
    };
    void read();
    await link.answer({ err: 0 });
    await watch.ready;
    link.takeLog();

    await moveTo(old);
    expect(link.takeLog().every((request) => request.endsWith(" watch"))).toBe(true);
    await respondToAll({ "/r": root });
    expect(seen).toEqual(["resync"]);
    const changed = { "/r": stat({ czxid: 1, mzxid: 5, pzxid: 5 }) };
    hub.dispatch({ type: mode === "children" ? "childrenChanged" : "dataChanged", path: "/r", zxid: -1n });
    await respondToAll(changed);
    await settle();
    expect(seen).toEqual(["resync", mode === "children" ? "childrenChanged" : "dataChanged"]);

    link.takeLog();
    await moveTo(allCapabilities);
    expect(link.log.some((request) => request.startsWith("addWatch /r"))).toBe(true);
    while (link.open.length > 0) await link.answer({ err: 0 });
    await settle();
    expect(seen.at(-1)).toBe("resync");
    await watch.close();
  });
});

describe("a recursive watch() that cannot remove its one-shot watches", () => {
  const recreated = { "/r": root, "/r/a": stat({ czxid: 9, mzxid: 9 }) };

  beforeEach(async () => {
    link.capabilities = new Set();
    await open("recursive", { "/r": root, "/r/a": a });
    await dispatch("deleted", "/r/a");
    await dispatch("childrenChanged", "/r");
  });

  it("sets no watch on a deleted child", async () => {
    await respondToAll({ "/r": root });
    expect(link.takeLog()).not.toContain("exists /r/a watch");
    expect(seen).toEqual(["deleted /r/a -1"]);
  });

  it.for([0, 1, 2])("reports a child that is recreated after %i of the responses in one packet", async (count) => {
    await Promise.all([0, 1, 2].map((index) => respond(index < count ? { "/r": root } : recreated)));
    await respondToAll(recreated);
    expect(seen).toEqual(["deleted /r/a -1", "created /r/a 9"]);
  });
});

it("a recursive watch() that cannot remove its watches sets none on a child that is changed and then deleted", async () => {
  link.capabilities = new Set();
  await open("recursive", { "/r": root, "/r/a": a });
  await dispatch("dataChanged", "/r/a");
  await respondToAll({ "/r": root });
  expect(link.takeLog()).not.toContain("exists /r/a watch");
  expect(seen).toEqual(["deleted /r/a -1"]);
});
