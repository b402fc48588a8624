import { ErrorCode, type WatchEventType } from "@quorate/protocol";
import { beforeEach, describe, expect, it } from "vitest";
import { stat } from "../../../../test/support/fake/stat.ts";
import { ClosedError, InvalidArgumentError } from "../../src/errors/client-errors.ts";
import { errorFromServer, NoAuthError } from "../../src/errors/server-errors.ts";
import type { Watch, ZnodeEvent } from "../../src/watch/watch.ts";
import { WatchHub } from "../../src/watch/watch-hub.ts";
import { FakeLink, settle } from "./fake-link.ts";

const listed = (pzxid: number) => ({ children: [], stat: stat({ czxid: 1, pzxid }) });

let hub: WatchHub;
let link: FakeLink;

beforeEach(() => {
  hub = new WatchHub();
  link = new FakeLink();
  hub.connected(link);
});

function dispatch(type: WatchEventType, path: string): void {
  hub.dispatch({ type, path, zxid: -1n });
}

/** Collects a watch's events as `type path`. */
function collect(watch: Watch): string[] {
  const seen: string[] = [];
  const read = async (): Promise<void> => {
    for await (const event of watch) seen.push(`${event.type} ${event.path}`);
    seen.push("end");
  };
  read().catch((error: Error) => seen.push(error.name));
  return seen;
}

async function reconnect(): Promise<void> {
  await link.disconnect();
  link.connect();
  hub.connected(link);
  await settle();
}

describe("watch()", () => {
  it("sends addWatch before it returns", () => {
    hub.watch("/a");
    expect(link.log).toEqual(["addWatch /a persistent"]);
  });

  it("resolves ready when the server has responded", async () => {
    const watch = hub.watch("/a");
    let ready = false;
    void watch.ready.then(() => {
      ready = true;
    });
    await settle();
    expect(ready).toBe(false);
    expect(watch.current).toBe(false);
    await link.answer();
    expect(ready).toBe(true);
    expect(watch.current).toBe(true);
  });

  it("shares one server-side watch among all subscribers of a path", async () => {
    const node = hub.watch("/a");
    const children = hub.watch("/a", { mode: "children" });
    await link.answer();
    await node.ready;
    await children.ready;
    hub.watch("/a");
    expect(link.log).toEqual(["addWatch /a persistent"]);
  });

  it("widens the watch to recursive once, which then serves every mode except children", async () => {
    const node = hub.watch("/a");
    hub.watch("/a", { mode: "recursive" });
    const late = hub.watch("/a", { mode: "children" });
    hub.watch("/a", { mode: "recursive" });
    expect(link.log).toEqual(["addWatch /a persistent", "addWatch /a recursive", "getChildren2 /a watch"]);
    await link.answer();
    await node.ready;
    await link.answer();
    await link.answer(listed(1));
    await late.ready;
  });

  /** Up to 3.8, a second addWatch replaces the mode of the first (ZOOKEEPER-4466). */
  it("sends no narrower addWatch while a recursive watch is requested or confirmed", async () => {
    hub.watch("/a", { mode: "recursive" });
    const early = hub.watch("/a");
    await link.answer();
    const late = hub.watch("/a");
    expect(link.log).toEqual(["addWatch /a recursive"]);
    expect([early.current, late.current]).toEqual([true, true]);
  });

  it("waits for a connection before sending addWatch", async () => {
    await link.disconnect();
    const watch = hub.watch("/a");
    expect(link.log).toEqual([]);
    link.connect();
    hub.connected(link);
    expect(link.log).toEqual(["addWatch /a persistent"]);
    await link.answer();
    await watch.ready;
    expect(collect(watch)).toEqual([]);
  });

  it("resends addWatch if the response was lost with the connection", async () => {
    const watch = hub.watch("/a");
    await reconnect();
    expect(link.log).toEqual(["addWatch /a persistent", "addWatch /a persistent"]);
    await link.answer();
    await watch.ready;
  });

  it("throws the server's error from the iterator and rejects ready", async () => {
    const watch = hub.watch("/a");
    const seen = collect(watch);
    await link.answer(new NoAuthError(-102));
    await expect(watch.ready).rejects.toThrow(NoAuthError);
    expect(seen).toEqual(["NoAuthError"]);
  });

  it("fails only the recursive subscribers if the server rejects widening the watch", async () => {
    const node = hub.watch("/a");
    const nodeSeen = collect(node);
    await link.answer();
    const treeSeen = collect(hub.watch("/a", { mode: "recursive" }));
    await link.answer(new NoAuthError(-102));
    dispatch("dataChanged", "/a");
    await settle();
    expect([nodeSeen, treeSeen]).toEqual([["dataChanged /a"], ["NoAuthError"]]);
  });

  it.each([0, -1, 1.5, Number.NaN])("rejects bufferSize %s", (bufferSize) => {
    expect(() => hub.watch("/a", { bufferSize })).toThrow(/bufferSize/);
  });
});

describe("watch events", () => {
  const received: readonly (readonly [WatchEventType, string])[] = [
    ["created", "/a"],
    ["dataChanged", "/a"],
    ["childrenChanged", "/a"],
    ["created", "/a/b"],
    ["dataChanged", "/a/b"],
    ["childrenChanged", "/a/b"],
    ["deleted", "/a/b/c"],
    ["created", "/ab"],
    ["deleted", "/a"],
  ];

  it.each([
    ["node", ["created /a", "dataChanged /a", "deleted /a"]],
    ["children", ["created /a", "childrenChanged /a", "deleted /a"]],
    ["recursive", ["created /a", "dataChanged /a", "created /a/b", "dataChanged /a/b", "deleted /a/b/c", "deleted /a"]],
  ] as const)("a watch in %s mode reports only the events of that mode", async (mode, expected) => {
    const seen = collect(hub.watch("/a", { mode }));
    await link.answer();
    for (const [type, path] of received) dispatch(type, path);
    await settle();
    expect(seen).toEqual(expected);
  });

  /** The server sends no events for unreadable children, but does report every change to their parent's child list. */
  it("a children watch uses the child list's own events, even next to a recursive watch", async () => {
    hub.watch("/a", { mode: "recursive" });
    await link.answer();
    const children = collect(hub.watch("/a", { mode: "children" }));
    await link.answer(listed(1));
    dispatch("created", "/a/b");
    dispatch("dataChanged", "/a/b");
    await settle();
    expect(children).toEqual([]);
    for (const pzxid of [2, 3]) {
      dispatch("childrenChanged", "/a");
      await link.answer(listed(pzxid));
    }
    expect(children).toEqual(["childrenChanged /a", "childrenChanged /a"]);
  });

  it("a children watch loses no events while the shared watch widens", async () => {
    const children = collect(hub.watch("/a", { mode: "children" }));
    await link.answer();
    hub.watch("/a", { mode: "recursive" });
    dispatch("childrenChanged", "/a");
    await settle();
    expect(children).toEqual(["childrenChanged /a"]);
    await link.answer();
    // Neither watch reported the change that happened between them.
    await link.answer(listed(2));
    expect(children).toEqual(["childrenChanged /a", "childrenChanged /a"]);
  });

  it("a recursive watch on / receives the events of the root and its children", async () => {
    const seen = collect(hub.watch("/", { mode: "recursive" }));
    await link.answer();
    dispatch("created", "/a");
    dispatch("dataChanged", "/");
    await settle();
    expect(seen).toEqual(["created /a", "dataChanged /"]);
  });

  it("events carry application paths", async () => {
    const watch = hub.watch("/app/a", { toClient: (path) => path.slice("/app".length) });
    const seen = collect(watch);
    await link.answer();
    dispatch("created", "/app/a");
    await reconnect();
    expect(watch.path).toBe("/a");
    expect(seen).toEqual(["created /a", "resync /a"]);
  });
});

describe("resync", () => {
  it("is emitted once after a reconnect", async () => {
    const seen = collect(hub.watch("/a"));
    await link.answer();
    dispatch("created", "/a");
    await reconnect();
    expect(link.takeLog()).toEqual(["addWatch /a persistent"]);
    dispatch("dataChanged", "/a");
    await settle();
    expect(seen).toEqual(["created /a", "resync /a", "dataChanged /a"]);
  });

  it("is emitted in a new session once the watch is armed again", async () => {
    const watch = hub.watch("/a", { mode: "recursive" });
    const seen = collect(watch);
    await link.answer();
    await link.end();
    hub.sessionEnded();
    expect(watch.current).toBe(false);
    link = new FakeLink();
    hub.connected(link);
    expect(link.log).toEqual(["addWatch /a recursive"]);
    dispatch("created", "/a/too-early");
    await reconnect();
    expect(seen).toEqual([]);
    expect(watch.current).toBe(false);
    await link.answer();
    expect(seen).toEqual(["resync /a"]);
    expect(watch.current).toBe(true);
    dispatch("created", "/a/b");
    await settle();
    expect(seen).toEqual(["resync /a", "created /a/b"]);
  });

  it("is emitted once for consecutive gaps if the first is still unread", async () => {
    const watch = hub.watch("/a");
    await link.answer();
    await reconnect();
    await reconnect();
    const seen = collect(watch);
    await settle();
    expect(seen).toEqual(["resync /a"]);
  });

  it("a response from an ended session does not arm the watch", async () => {
    const old = link;
    const watch = hub.watch("/a");
    hub.sessionEnded();
    link = new FakeLink();
    hub.connected(link);
    await old.answer();
    expect(watch.current).toBe(false);
    await link.answer();
    expect(watch.current).toBe(true);
  });

  it("current becomes true when the consumer requests the event after resync", async () => {
    const watch = hub.watch("/a");
    await link.answer();
    const events = watch[Symbol.asyncIterator]();
    await link.disconnect();
    expect(watch.current).toBe(false);
    link.connect();
    hub.connected(link);
    expect(watch.current).toBe(false);
    expect((await events.next()).value).toEqual({ type: "resync", path: "/a" });
    expect(watch.current).toBe(false);
    void events.next();
    expect(watch.current).toBe(true);
  });

  it("replaces the buffered events when a slow consumer overflows the buffer", async () => {
    const watch = hub.watch("/a", { mode: "recursive", bufferSize: 3 });
    await link.answer();
    for (let i = 1; i <= 9; i++) dispatch("created", `/a/${i}`);
    expect(watch.current).toBe(false);
    const seen = collect(watch);
    await settle();
    expect(seen).toEqual(["resync /a", "created /a/8", "created /a/9"]);
    expect(watch.current).toBe(true);
  });
});

describe("closing a watch", () => {
  it("removes the server-side watch when the last subscriber closes", async () => {
    const first = hub.watch("/a");
    const second = hub.watch("/a", { mode: "children" });
    await link.answer();
    link.takeLog();
    await first.close();
    expect(link.takeLog()).toEqual([]);
    await second.close();
    await second.close();
    expect(link.takeLog()).toEqual(["removeWatches /a any"]);
  });

  it("breaking out of the loop closes the watch", async () => {
    const watch = hub.watch("/a");
    await link.answer();
    dispatch("created", "/a");
    for await (const event of watch) {
      expect(event.type).toBe("created");
      break;
    }
    expect(link.log.at(-1)).toBe("removeWatches /a any");
    const left: ZnodeEvent[] = [];
    for await (const event of watch) left.push(event);
    expect(left).toEqual([]);
  });

  it("`await using` closes the watch", async () => {
    {
      await using watch = hub.watch("/a");
      void watch;
    }
    expect(link.log).toEqual(["addWatch /a persistent", "removeWatches /a any"]);
  });

  it("aborting the signal closes the watch and ends the loop", async () => {
    const controller = new AbortController();
    const watch = hub.watch("/a", { signal: controller.signal });
    const seen = collect(watch);
    controller.abort();
    await settle();
    expect(seen).toEqual(["end"]);
    expect(link.log).toEqual(["addWatch /a persistent", "removeWatches /a any"]);
    await expect(watch.ready).rejects.toMatchObject({ code: "ABORTED" });
  });

  it("a watch with an already aborted signal ends without sending a request", async () => {
    const watch = hub.watch("/a", { signal: AbortSignal.abort() });
    const seen = collect(watch);
    await settle();
    expect(seen).toEqual(["end"]);
    expect(link.log).toEqual([]);
  });

  it("closing the client ends current and future watches", async () => {
    const watch = hub.watch("/a");
    const seen = collect(watch);
    hub.close(new ClosedError("closed"));
    await settle();
    expect(seen).toEqual(["end"]);
    await expect(watch.ready).rejects.toThrow("closed");
    const late = collect(hub.watch("/a"));
    await settle();
    expect(late).toEqual(["end"]);
    expect(link.log).toEqual(["addWatch /a persistent"]);
  });

  it("removes the server-side watch after a reconnect, and then arms a new watch on the same path", async () => {
    const gone = hub.watch("/gone");
    const again = hub.watch("/again");
    await link.answer();
    await link.answer();
    await link.disconnect();
    link.takeLog();
    await gone.close();
    await again.close();
    hub.watch("/again");
    link.connect();
    hub.connected(link);
    expect(link.takeLog()).toEqual([
      "removeWatches /gone any",
      "removeWatches /again any",
      "addWatch /again persistent",
    ]);
  });

  it("arms a confirmed watch again if a reconnect resends a removal of its path that timed out", async () => {
    const earlier = hub.watch("/a");
    await link.answer();
    await earlier.close();
    await link.answer(errorFromServer(ErrorCode.OPERATION_TIMEOUT));
    const watch = hub.watch("/a");
    const seen = collect(watch);
    await link.answer();
    expect(watch.current).toBe(true);
    link.takeLog();
    await reconnect();
    expect([link.takeLog(), watch.current]).toEqual([["removeWatches /a any", "addWatch /a persistent"], false]);
    await link.answer();
    await link.answer();
    expect([seen, watch.current]).toEqual([["resync /a"], true]);
  });

  it("resends removeWatches if the connection broke before the response", async () => {
    const watch = hub.watch("/a");
    await link.answer();
    await watch.close();
    link.takeLog();
    await reconnect();
    expect(link.takeLog()).toEqual(["removeWatches /a any"]);
    await link.answer();
    await reconnect();
    expect(link.takeLog()).toEqual([]);
  });

  it("a new watch on the same path is armed again", async () => {
    await hub.watch("/a").close();
    const watch = hub.watch("/a");
    expect(link.takeLog()).toEqual(["addWatch /a persistent", "removeWatches /a any", "addWatch /a persistent"]);
    await link.answer();
    expect(watch.current).toBe(false);
    await link.answer();
    await link.answer();
    expect(watch.current).toBe(true);
  });
});

describe("watchAt", () => {
  it("serves many paths with one server-side watch, and gives each only its own events", async () => {
    const seen = ["/s/a", "/s/ab", "/s/c/d"].map((path) =>
      collect(hub.watch(path, { mode: "recursive", watchAt: "/s" })),
    );
    await link.answer();
    expect(link.log).toEqual(["addWatch /s recursive"]);
    for (const path of ["/s", "/s/a", "/s/a/1", "/s/ab", "/s/c", "/s/c/d/e/f"]) dispatch("created", path);
    await settle();
    expect(seen).toEqual([["created /s/a", "created /s/a/1"], ["created /s/ab"], ["created /s/c/d/e/f"]]);
  });

  it("emits resync with each subscriber's own path, and removes the watch with the last subscriber", async () => {
    const watches = ["/s/a", "/s/b"].map((path) => hub.watch(path, { mode: "recursive", watchAt: "/s" }));
    const seen = watches.map(collect);
    await link.answer();
    await reconnect();
    expect(seen).toEqual([["resync /s/a"], ["resync /s/b"]]);
    link.log.length = 0;
    await watches[0]?.close();
    expect(link.log).toEqual([]);
    await watches[1]?.close();
    expect(link.log).toEqual([expect.stringContaining("removeWatches /s ")]);
  });

  it("must be the path itself or, in recursive mode, an ancestor", () => {
    for (const watchAt of ["/s/a/b", "/t", "/s/ab"]) {
      expect(() => hub.watch("/s/a", { mode: "recursive", watchAt })).toThrow(InvalidArgumentError);
    }
    expect(() => hub.watch("/s/a", { watchAt: "/s" })).toThrow(InvalidArgumentError);
    hub.watch("/s/a", { mode: "recursive", watchAt: "/" });
    hub.watch("/s/a", { watchAt: "/s/a" });
  });
});
