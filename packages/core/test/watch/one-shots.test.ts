import type { WatchEventType } from "@quorate/protocol";
import { beforeEach, describe, expect, it } from "vitest";
import { stat } from "../../../../test/support/fake/stat.ts";
import { NoAuthError, NoNodeError } from "../../src/errors/server-errors.ts";
import type { OneShotKind } from "../../src/watch/one-shots.ts";
import { WatchHub } from "../../src/watch/watch-hub.ts";
import { FakeLink, settle } from "./fake-link.ts";

let hub: WatchHub;
let link: FakeLink;
let received: string[];

beforeEach(() => {
  hub = new WatchHub();
  link = new FakeLink();
  received = [];
  hub.connected(link);
});

function dispatch(type: WatchEventType, path: string): void {
  hub.dispatch({ type, path, zxid: -1n });
}

function once(kind: OneShotKind, path = "/a") {
  return hub.once(link, { kind, path }, ({ type, path: where }) => received.push(`${kind}: ${type} ${where}`));
}

const found = { data: null, children: [], stat: stat({ czxid: 1, mzxid: 5, pzxid: 6 }) };
const noNode = () => new NoNodeError(-101);

async function reconnect(): Promise<void> {
  await link.disconnect();
  link.connect();
  hub.connected(link);
}

describe("once()", () => {
  it("sends the read with a watch before it returns", async () => {
    const data = once("data");
    const exists = once("exists");
    const children = once("children");
    expect(link.log).toEqual(["getData /a watch", "exists /a watch", "getChildren2 /a watch"]);
    for (let i = 0; i < 3; i++) await link.answer(found);
    expect(await Promise.all([data.reply, exists.reply, children.reply])).toEqual([found, found, found]);
  });

  it.each([
    ["data", "dataChanged"],
    ["data", "deleted"],
    ["exists", "created"],
    ["exists", "dataChanged"],
    ["exists", "deleted"],
    ["children", "childrenChanged"],
    ["children", "deleted"],
  ] as const)("with a %s read fires once on %s", async (kind, type) => {
    once(kind);
    await link.answer(found);
    dispatch(type, "/b");
    dispatch(kind === "children" ? "dataChanged" : "childrenChanged", "/a");
    expect(received).toEqual([]);
    dispatch(type, "/a");
    dispatch(type, "/a");
    expect(received).toEqual([`${kind}: ${type} /a`]);
    expect(link.log).toHaveLength(1);
  });

  it("with an exists read waits for a missing znode to be created", async () => {
    const { reply } = once("exists");
    await link.answer(noNode());
    expect(await reply).toBeUndefined();
    dispatch("created", "/a");
    expect(received).toEqual(["exists: created /a"]);
  });

  it("never fires if the read fails", async () => {
    const { reply } = once("data");
    const rejected = expect(reply).rejects.toThrow(NoNodeError);
    dispatch("created", "/a");
    await link.answer(noNode());
    await rejected;
    dispatch("created", "/a");
    expect(received).toEqual([]);
  });

  it("holds back an early event until the read has succeeded", async () => {
    once("data");
    dispatch("dataChanged", "/a");
    expect(received).toEqual([]);
    await link.answer(found);
    expect(received).toEqual(["data: dataChanged /a"]);
  });

  it("removes the read's watch from the server after an early event", async () => {
    once("exists");
    dispatch("deleted", "/a");
    await link.answer(noNode());
    expect(link.log).toEqual(["exists /a watch", "removeWatches /a data"]);
  });

  it("never fires after the session has ended", async () => {
    once("exists");
    await link.answer(found);
    await link.end();
    hub.sessionEnded();
    hub.connected(new FakeLink());
    dispatch("deleted", "/a");
    expect(received).toEqual([]);
  });

  it("can be called again from its own listener", async () => {
    hub.once(link, { kind: "exists", path: "/a" }, () => once("exists"));
    await link.answer(found);
    dispatch("dataChanged", "/a");
    await link.answer(found);
    dispatch("deleted", "/a");
    expect(received).toEqual(["exists: deleted /a"]);
  });

  it("still calls other listeners if one throws", async () => {
    hub.once(link, { kind: "exists", path: "/a" }, () => {
      throw new Error("faulty");
    });
    once("exists");
    await link.answer(found);
    await link.answer(found);
    dispatch("deleted", "/a");
    expect(received).toEqual(["exists: deleted /a"]);
  });
});

describe("cancel() of a one-shot watch", () => {
  it("unregisters the listener and removes the watch from the server", async () => {
    const shot = once("exists");
    await link.answer(found);
    shot.cancel();
    shot.cancel();
    dispatch("deleted", "/a");
    expect(received).toEqual([]);
    expect(link.log).toEqual(["exists /a watch", "removeWatches /a data"]);
  });

  it("keeps the server-side watch while another listener needs it", async () => {
    const [data, exists, children] = [once("data"), once("exists"), once("children")];
    link.takeLog();
    data.cancel();
    expect(link.takeLog()).toEqual([]);
    children.cancel();
    expect(link.takeLog()).toEqual(["removeWatches /a children"]);
    exists.cancel();
    expect(link.takeLog()).toEqual(["removeWatches /a data"]);
  });

  it("causes no unhandled rejection if called before the response", async () => {
    once("data").cancel();
    await link.answer(noNode());
  });

  it("does nothing after the event", async () => {
    const shot = once("exists");
    await link.answer(found);
    dispatch("deleted", "/a");
    shot.cancel();
    expect(link.log).toEqual(["exists /a watch"]);
  });

  it("removes the watch after the reconnect if called while disconnected", async () => {
    const [gone, kept] = [once("exists", "/gone"), once("exists", "/kept")];
    await link.answer(found);
    await link.answer(found);
    await link.disconnect();
    gone.cancel();
    kept.cancel();
    link.connect();
    link.takeLog();
    once("exists", "/kept");
    hub.connected(link);
    expect(link.takeLog()).toEqual(["exists /kept watch", "removeWatches /gone data"]);
  });
});

/** Up to 3.8, a one-shot watch downgrades a persistent watch on the same path (ZOOKEEPER-4466). */
describe("once() on a path with a persistent watch", () => {
  it("sets no watch of its own and still receives events", async () => {
    const watch = hub.watch("/a");
    once("exists");
    once("children");
    expect(link.takeLog()).toEqual(["addWatch /a persistent", "exists /a", "getChildren2 /a"]);
    for (const reply of [{}, found, found]) await link.answer(reply);
    dispatch("dataChanged", "/a");
    dispatch("childrenChanged", "/a");
    expect(received).toEqual(["exists: dataChanged /a", "children: childrenChanged /a"]);
    expect(watch.current).toBe(true);
  });

  it("sets its own child watch next to a recursive watch, which does not report unreadable children", async () => {
    hub.watch("/a", { mode: "recursive" });
    await link.answer();
    link.takeLog();
    once("children");
    once("data");
    expect(link.takeLog()).toEqual(["getChildren2 /a watch", "getData /a"]);
    await link.answer(found);
    dispatch("created", "/a/b");
    expect(received).toEqual([]);
    dispatch("childrenChanged", "/a");
    expect(received).toEqual(["children: childrenChanged /a"]);
  });

  it("sets its child watch again when the persistent watch becomes recursive", async () => {
    once("children");
    await link.answer(found);
    hub.watch("/a", { mode: "recursive" });
    await link.answer();
    expect(link.takeLog().at(-1)).toBe("getChildren2 /a watch");
    await link.answer({ ...found, stat: stat({ czxid: 1, pzxid: 9 }) });
    expect(received).toEqual(["children: childrenChanged /a"]);
  });

  it("keeps the persistent watch until the last listener is gone", async () => {
    const watch = hub.watch("/a");
    await link.answer();
    const [fired, cancelled] = [once("exists"), once("children")];
    await link.answer(found);
    await link.answer(found);
    await watch.close();
    dispatch("dataChanged", "/a");
    expect(received).toEqual(["exists: dataChanged /a"]);
    expect(link.takeLog()).not.toContain("removeWatches /a any");
    fired.cancel();
    cancelled.cancel();
    expect(link.takeLog()).toEqual(["removeWatches /a any"]);
  });

  it("does not remove the persistent watch when cancelled", async () => {
    once("exists").cancel();
    hub.watch("/a");
    once("data").cancel();
    expect(link.log).toEqual(["exists /a watch", "removeWatches /a data", "addWatch /a persistent", "getData /a"]);
  });

  it.each([
    ["exists", stat({ czxid: 1, mzxid: 5, pzxid: 9 }), []],
    ["exists", stat({ czxid: 1, mzxid: 7, pzxid: 6 }), ["exists: dataChanged /a"]],
    ["exists", stat({ czxid: 7 }), ["exists: deleted /a"]],
    ["exists", undefined, ["exists: deleted /a"]],
    ["data", undefined, ["data: deleted /a"]],
    ["children", stat({ czxid: 1, mzxid: 7, pzxid: 6 }), []],
    ["children", stat({ czxid: 1, mzxid: 5, pzxid: 9 }), ["children: childrenChanged /a"]],
    ["children", undefined, ["children: deleted /a"]],
  ] as const)("detects the changes that a %s watch missed while disconnected", async (kind, now, expected) => {
    hub.watch("/a");
    await link.answer();
    once(kind);
    await link.answer(found);
    link.takeLog();
    await reconnect();
    expect(link.log).toHaveLength(1);
    await link.answer(now === undefined ? noNode() : { ...found, stat: now });
    expect(received).toEqual(expected);
    dispatch("deleted", "/a");
    expect(received).toHaveLength(1);
  });

  it.each([
    [undefined, []],
    [stat({ czxid: 7 }), ["exists: created /a"]],
  ])("detects whether a missing znode was created while disconnected", async (now, expected) => {
    hub.watch("/a");
    await link.answer();
    once("exists");
    await link.answer(noNode());
    await reconnect();
    await link.answer(now === undefined ? noNode() : { stat: now });
    expect(received).toEqual(expected);
  });

  it("sets its own watch and detects missed changes if the server rejects the persistent watch", async () => {
    const watch = hub.watch("/a");
    once("exists");
    once("children");
    await link.answer(new NoAuthError(-102));
    await expect(watch.ready).rejects.toThrow(NoAuthError);
    await link.answer(found);
    await link.answer(found);
    expect(link.takeLog().slice(3)).toEqual(["exists /a watch", "getChildren2 /a watch"]);
    await link.answer({ stat: stat({ czxid: 1, mzxid: 8 }) });
    await link.answer(found);
    expect(received).toEqual(["exists: dataChanged /a"]);
    dispatch("childrenChanged", "/a");
    await settle();
    expect(received).toEqual(["exists: dataChanged /a", "children: childrenChanged /a"]);
  });
});
