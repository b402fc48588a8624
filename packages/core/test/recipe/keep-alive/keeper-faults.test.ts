import { CreateMode, ErrorCode } from "@quorate/protocol";
import { describe, expect, it, vi } from "vitest";
import { trackSettled } from "../../../../../test/support/fake/turns.ts";
import type { EphemeralNode } from "../../../src/recipe/keep-alive.ts";
import {
  aclWithout,
  deny,
  healthIntervalMs,
  type KeeperProcess,
  processesForEach,
  reasonOf,
  recordStates,
  run,
  served,
  sessionTimeoutMs,
  start,
  statOf,
  tree,
  useServerVersion,
} from "../../support/keeper-processes.ts";

processesForEach();

const unproven = "warn: left /n in place: there is no proof that this call created it";

/** Checks that `/n` is a new znode of this process, and that the node reports it. */
function expectOwnZnode({ client }: KeeperProcess, node: EphemeralNode, mode = "ephemeral"): void {
  const { czxid, ephemeralOwner } = statOf();
  expect([tree.data("/n"), ephemeralOwner]).toEqual(["1", mode === "ephemeral" ? client.session.id : 0n]);
  expect(node.state).toEqual({ kind: "present", path: "/n", czxid });
}

describe("after a lost response", () => {
  it.each(["ephemeral", "persistent"] as const)("keep() adopts its %s znode without a warning", async (mode) => {
    const process = await start();
    const keeping = process.keeping("1", { mode });
    await process.serveUntil("create2");
    await process.disconnect("applied");
    const { czxid } = statOf();
    await process.reconnect();
    expect([(await served(keeping.promise)).state, process.logged]).toEqual([
      { kind: "present", path: "/n", czxid },
      [],
    ]);
  });

  it("keep() finds its sequential znode, and backs off while the search is throttled", async () => {
    const process = await start();
    const keeping = process.keeping("1", { mode: "ephemeral-sequential" });
    await process.serveUntil("create2");
    await process.disconnect("applied");
    const paths = tree.paths;
    process.rejects = { multi: ErrorCode.THROTTLED_OP };
    await process.reconnect();
    process.rejects = {};
    process.takeWrites();
    await run(100);
    expect([keeping.state, tree.paths, process.takeWrites()]).toEqual(["done", paths, ["multi"]]);
  });

  it("keep() retries a throttled create with a backoff that doubles", async () => {
    const process = await start();
    process.keeping();
    await process.serveUntil("create2");
    await process.disconnect("applied");
    process.rejects = { create2: ErrorCode.THROTTLED_OP };
    await process.reconnect();
    process.takeWrites();
    for (const delayMs of [100, 200, 400]) {
      await run(delayMs - 1);
      expect(process.takeWrites()).toEqual([]);
      await run(1);
      expect(process.takeWrites()).toEqual(["create2 /n"]);
    }
  });

  it.each(["ephemeral", "persistent"] as const)(
    "a recreated %s node adopts its znode and writes newer data",
    async (mode) => {
      const process = await start();
      const node = await process.keep(null, { mode });
      tree.delete("/n");
      await process.serveUntil("create2");
      await process.disconnect("applied");
      const setting = trackSettled(node.set("2"));
      await process.reconnect();
      expect([reasonOf(node), setting.state, tree.data("/n"), process.logged]).toEqual(["present", "done", "2", []]);
    },
  );

  it("set() resolves only after the node has written to the znode that it adopts", async () => {
    const process = await start();
    const node = await process.keep();
    tree.delete("/n");
    await process.serveUntil("create2");
    const setting = trackSettled(node.set("2"));
    await process.disconnect("applied");
    await process.expire("linger");
    await process.connect();
    tree.delete("/n");
    tree.create("/n", CreateMode.ephemeral, process.session.id, "1");
    await process.serveUntil("setData");
    expect(setting.state).toBe("pending");
    await run();
    expect([setting.state, tree.data("/n")]).toEqual(["done", "2"]);
  });

  it("a container recognizes its write by the data, and close() leaves the znode for lack of proof", async () => {
    const process = await start();
    const node = await process.keep("1", { mode: "container" });
    const setting = node.set("2");
    await process.serveUntil("setData");
    await process.disconnect("applied");
    await process.reconnect();
    await served(setting);
    expect(reasonOf(node)).toBe("present");
    await served(node.close());
    expect([tree.data("/n"), process.logged]).toEqual(["2", [unproven]]);
  });

  it("close() deletes a container that the node has created again since", async () => {
    const process = await start();
    const node = await process.keep("1", { mode: "container" });
    void node.set("2");
    await process.serveUntil("setData");
    await process.disconnect("applied");
    await process.reconnect();
    tree.delete("/n");
    await run();
    await served(node.close());
    expect([tree.paths, process.logged]).toEqual([["/"], []]);
  });

  it("close() leaves a znode without proof that the node has adopted again after a failed health check", async () => {
    const process = await start();
    const node = await process.keep("1", { mode: "persistent", healthCheck: process.healthCheck });
    tree.delete("/n");
    await process.serveUntil("create2");
    await process.disconnect();
    tree.create("/n", CreateMode.persistent, 0n, "1");
    await process.reconnect();
    await process.setHealthy(false);
    await process.setHealthy(true);
    await served(node.set("2"));
    await served(node.close());
    expect([tree.paths, process.logged.at(-1)]).toEqual([["/", "/n"], unproven]);
  });

  it("close() deletes a znode that the node has taken over since it had no proof", async () => {
    tree.create("/n", CreateMode.persistent, 0n, "theirs");
    const restore = tree.backup();
    const process = await start();
    const node = await process.keep("1", { mode: "persistent" });
    tree.delete("/n");
    await process.serveUntil("create2");
    await process.disconnect("applied");
    await process.reconnect();
    await process.disconnect();
    restore();
    await process.reconnect();
    expect(tree.data("/n")).toBe("1");
    await served(node.close());
    expect([tree.paths, process.logged]).toEqual([["/"], []]);
  });

  it.each([
    ["has other data", "exists", () => tree.set("/n", "theirs"), "occupied"],
    ["is written between the two reads", "getData", () => tree.set("/n", "2"), "present"],
    ["is deleted between the two reads", "getData", () => tree.delete("/n"), "present"],
  ] as const)("a container does not repeat its write if the znode %s", async (_, op, change, reason) => {
    const process = await start();
    const node = await process.keep("1", { mode: "container" });
    const states = recordStates(node);
    trackSettled(node.set("2"));
    await process.serveUntil("setData");
    await process.disconnect("applied");
    await process.connect();
    await process.serveUntil(op);
    change();
    process.takeWrites();
    await run();
    expect([process.takeWrites()[0], states]).toEqual(["createContainer /n", ["present", "deleted", reason]]);
    expect([node.data, process.logged.filter((line) => line.includes("failed"))]).toEqual(["2", []]);
  });

  it("a container does not claim a newer process's equal data after a write that the server rejected", async () => {
    const process = await start();
    const node = await process.keep("1", { mode: "container" });
    trackSettled(node.set("2"));
    await process.serveUntil("setData");
    tree.set("/n", "2");
    await run();
    expect(reasonOf(node)).toBe("occupied");
  });

  it("a node that has yielded does not claim the newer process's equal data", async () => {
    const process = await start();
    const node = await process.keep("1", { mode: "container" });
    trackSettled(node.set("2"));
    await process.serveUntil("setData");
    await process.disconnect();
    tree.set("/n", "theirs");
    await process.reconnect();
    tree.set("/n", "2");
    await run(1_000);
    expect(reasonOf(node)).toBe("occupied");
  });

  it("close() leaves another session's ephemeral znode with equal data, without a warning", async () => {
    const process = await start();
    const node = await process.keep();
    trackSettled(node.set("2"));
    await process.serveUntil("setData");
    await process.disconnect("applied");
    tree.delete("/n");
    tree.create("/n", CreateMode.ephemeral, 99n, "2");
    void node.close();
    await process.reconnect();
    expect([tree.data("/n"), process.logged]).toEqual(["2", []]);
  });

  it("close() syncs with the quorum before it reads the znode", async () => {
    const process = await start();
    const controller = new AbortController();
    process.keeping("1", { signal: controller.signal });
    await process.serveUntil("create2");
    await process.disconnect("applied");
    controller.abort();
    process.takeWrites();
    await process.reconnect();
    expect(process.session.takeLog()).toEqual(["multi", "exists /n", "delete /n"]);
  });
});

describe.each(["ephemeral", "persistent"] as const)("isPresent in mode %s", (mode) => {
  /** A node whose health check has failed. Its delete is pending. */
  async function deleting(): Promise<{ readonly process: KeeperProcess; readonly node: EphemeralNode }> {
    const process = await start();
    const node = await process.keep("1", { mode, healthCheck: process.healthCheck });
    process.isHealthy = false;
    await vi.advanceTimersByTimeAsync(healthIntervalMs);
    await process.serveUntil("delete");
    return { process, node };
  }

  it("is false while the response to the node's own delete is lost", async () => {
    const { process, node } = await deleting();
    await process.disconnect("applied");
    expect([tree.paths, node.isPresent]).toEqual([["/"], false]);
  });

  it("stays false if the session ends before the response to the delete", async () => {
    const { process, node } = await deleting();
    await process.disconnect("applied");
    await process.expire();
    expect([tree.paths, node.isPresent]).toEqual([["/"], false]);
  });

  it("stays false after close() if the session ends before the response to the delete", async () => {
    const process = await start();
    const node = await process.keep("1", { mode });
    void node.close();
    await process.serveUntil("delete");
    await process.disconnect("applied");
    await process.expire();
    expect([tree.paths, node.isPresent]).toEqual([["/"], false]);
  });

  it.each(["applied", "dropped"] as const)(
    "is true again in the next session if the delete was %s and the check passes",
    async (outcome) => {
      const { process, node } = await deleting();
      await process.disconnect(outcome);
      await process.expire();
      await process.setHealthy(true);
      await process.connect();
      expect(node.isPresent).toBe(false);
      await run();
      expect([tree.paths, node.isPresent]).toEqual([["/", "/n"], true]);
    },
  );

  it("is true again after the server has denied the delete", async () => {
    const { node } = await deleting();
    deny("/", "delete");
    await run();
    expect([tree.paths, node.isPresent]).toEqual([["/", "/n"], true]);
  });
});

describe("while a write is in flight", () => {
  it("a later set() is not overwritten by that write's retry after a version conflict", async () => {
    const process = await start();
    const node = await process.keep();
    const first = trackSettled(node.set("2"));
    await process.serveUntil("setData");
    tree.set("/n", "an operator's");
    const second = trackSettled(node.set("3"));
    await run();
    expect([tree.data("/n"), first.state, second.state]).toEqual(["3", "done", "done"]);
  });

  it("a later set() resolves only after a write of its own data", async () => {
    const process = await start();
    const node = await process.keep();
    const first = trackSettled(node.set("2"));
    await process.serveUntil("setData");
    const second = trackSettled(node.set("3"));
    await process.serveOne();
    expect([tree.data("/n"), first.state, second.state]).toEqual(["2", "done", "pending"]);
    await run();
    expect([tree.data("/n"), second.state]).toEqual(["3", "done"]);
  });
});

describe("after another client deletes the znode", () => {
  it.each([
    { op: "exists", acl: aclWithout() },
    { op: "setData", acl: aclWithout() },
    { op: "getEphemerals", acl: aclWithout("read") },
  ] as const)("a set() that has reached $op resolves with the create, and writes nothing else", async ({ op, acl }) => {
    const process = await start();
    const setting = trackSettled((await process.keep("1", { acl })).set("2"));
    await process.serveUntil(op);
    tree.delete("/n");
    await process.serveUntil("create2");
    process.takeWrites();
    expect(setting.state).toBe("pending");
    await run();
    expect([setting.state, tree.data("/n"), process.takeWrites()]).toEqual(["done", "2", []]);
  });
});

describe("after a connection loss", () => {
  it("a node that was reading its znode watches it again, and writes nothing", async () => {
    const process = await start();
    process.keeping();
    await process.serveUntil("exists");
    await process.disconnect();
    process.takeWrites();
    await process.reconnect();
    expect([process.takeWrites(), process.logged, tree.watched]).toEqual([[], [], ["/n"]]);
  });

  it.each(["persistent", "container"] as const)(
    "a %s node stays present, and its next session writes once",
    async (mode) => {
      const process = await start();
      const node = await process.keep("1", { mode });
      const states = recordStates(node);
      await process.expire();
      expect(node.isPresent).toBe(true);
      await process.reconnect();
      expect([states, process.takeWrites(), process.logged]).toEqual([["present"], ["setData /n"], []]);
    },
  );

  it.each(["ephemeral", "ephemeral-sequential"] as const)(
    "an %s node is absent from the expiry until it is recreated",
    async (mode) => {
      const process = await start();
      const node = await process.keep("1", { mode });
      await process.expire();
      expect([reasonOf(node), node.isPresent]).toEqual(["session-lost", false]);
      await process.reconnect();
      expect([node.isPresent, process.logged]).toEqual([true, []]);
    },
  );

  it("isPresent of an ephemeral node is false exactly from the session's deadline", async () => {
    const process = await start();
    const node = await process.keep();
    const { validUntil } = process.client.session;
    const clock = vi.spyOn(performance, "now").mockReturnValue(validUntil - 1);
    expect(node.isPresent).toBe(true);
    clock.mockReturnValue(validUntil);
    expect(node.isPresent).toBe(false);
  });

  it("an unhealthy node stays unhealthy when its session expires", async () => {
    const process = await start();
    process.isHealthy = false;
    const states = recordStates(await process.keep("1", { healthCheck: process.healthCheck }));
    await process.expire();
    await process.reconnect();
    expect(states).toEqual(["unhealthy"]);
  });
});

describe("when the server rejects a request", () => {
  it("a node whose watch is rejected stays present, and retries after 500 ms", async () => {
    const process = await start();
    const keeping = process.keeping("1", { healthCheck: process.healthCheck });
    await process.serveUntil("create2");
    process.rejects = { exists: ErrorCode.THROTTLED_OP };
    const node = await served(keeping.promise);
    process.rejects = {};
    await run(500);
    expect([reasonOf(node), tree.watched]).toEqual(["present", ["/n"]]);
    expect(process.logged).toEqual(["warn: failed to maintain /n; retrying (THROTTLED_OP)"]);
  });

  it("set() retries a throttled write after 500 ms", async () => {
    const process = await start();
    const node = await process.keep();
    process.rejects = { setData: ErrorCode.THROTTLED_OP };
    const setting = trackSettled(node.set("2"));
    await run(499);
    process.rejects = {};
    expect([setting.state, reasonOf(node)]).toEqual(["pending", "present"]);
    await run(1);
    expect([setting.state, tree.data("/n")]).toEqual(["done", "2"]);
  });

  it("set() rejects if the read before its write fails permanently", async () => {
    const process = await start();
    const node = await process.keep();
    process.rejects = { exists: ErrorCode.MARSHALLING_ERROR };
    await expect(served(node.set("2"))).rejects.toMatchObject({ code: "MARSHALLING_ERROR" });
  });

  it.each(["keep()", "set()", "recreation"])(
    "a node is recreated with the data of the last successful %s",
    async (by) => {
      const process = await start();
      const node = await process.keep(by === "keep()" ? "good" : "1");
      if (by === "recreation") tree.delete("/n");
      if (by !== "keep()") await served(node.set("good"));
      deny("/n", "write");
      await expect(served(node.set("bad"))).rejects.toMatchObject({ code: "NO_AUTH" });
      expect([node.data, reasonOf(node)]).toEqual(["good", "present"]);
      tree.delete("/n");
      await run();
      expect(tree.data("/n")).toBe("good");
    },
  );

  it("a later set() is written although the write in flight is rejected", async () => {
    const process = await start();
    const node = await process.keep();
    const first = trackSettled(node.set("2"));
    await process.serveUntil("setData");
    const second = trackSettled(node.set("3"));
    await process.session.respondWithError(ErrorCode.NO_AUTH);
    expect([first.state, second.state]).toEqual(["failed", "pending"]);
    await run();
    expect([second.state, tree.data("/n")]).toEqual(["done", "3"]);
  });

  it("the state has the error of each rejected create", async () => {
    const process = await start();
    const node = await process.keep();
    tree.delete("/n");
    for (const code of ["NO_AUTH", "QUOTA_EXCEEDED"] as const) {
      process.rejects = { create2: ErrorCode[code] };
      await run(500);
      expect(node.state).toMatchObject({ reason: "refused", error: { code } });
    }
  });

  it.each(["ephemeral", "persistent"] as const)(
    "close() of a %s node logs a permanent error and resolves",
    async (mode) => {
      const process = await start();
      const node = await process.keep("1", { mode });
      deny("/", "delete");
      await served(node.close());
      expect([tree.data("/n"), process.logged]).toEqual(["1", ["error: failed to delete /n (NO_AUTH)"]]);
    },
  );

  it("an unhealthy node logs a delete that fails permanently, and retries it after 10 s", async () => {
    const process = await start();
    const node = await process.keep("1", { healthCheck: process.healthCheck });
    deny("/", "delete");
    await process.setHealthy(false);
    deny("/");
    await run(9_999);
    expect([reasonOf(node), process.logged]).toEqual([
      "present",
      [
        expect.stringContaining("returned false"),
        "error: failed to delete /n after a failed health check; retrying (NO_AUTH)",
      ],
    ]);
    await run(1);
    expect([reasonOf(node), tree.paths]).toEqual(["unhealthy", ["/"]]);
  });

  it.each([
    ["the session expires", "session-lost"],
    ["the client closes", "closed"],
  ])("a node that waits to retry reports immediately that %s", async (event, reason) => {
    const process = await start();
    const node = await process.keep("1", { healthCheck: process.healthCheck });
    deny("/", "delete");
    await process.setHealthy(false);
    deny("/");
    await (event === "the session expires" ? process.expire() : served(process.client.close()));
    expect(reasonOf(node)).toBe(reason);
  });

  it("a create that is rejected after the health check has failed is not logged as a failed delete", async () => {
    const process = await start();
    process.keeping("1", { healthCheck: process.healthCheck });
    await process.serveUntil("create2");
    process.isHealthy = false;
    await vi.advanceTimersByTimeAsync(healthIntervalMs);
    await process.session.respondWithError(ErrorCode.THROTTLED_OP);
    expect(process.logged).toEqual([
      expect.stringContaining("returned false"),
      "warn: failed to maintain /n; retrying (THROTTLED_OP)",
    ]);
  });
});

describe("without read permission", () => {
  const acl = aclWithout("read");
  const waiting =
    "warn: cannot create /n: a znode exists there and the client has no read permission; waiting until it is deleted";

  function createUnreadable(): void {
    tree.create("/n", CreateMode.ephemeral, 99n, "theirs");
    deny("/n", "read");
  }

  it.each(["ephemeral", "ephemeral-sequential"] as const)(
    "an %s node is written, recreated and deleted",
    async (mode) => {
      const process = await start();
      const node = await process.keep("1", { mode, acl });
      const path = (): string => tree.paths[1] as string;
      await served(node.set("2"));
      tree.delete(path());
      await run();
      expect(tree.data(path())).toBe("2");
      await served(node.close());
      expect([tree.paths, tree.watched, process.logged]).toEqual([["/"], [], []]);
    },
  );

  it("keep() adopts its own ephemeral znode after a lost response", async () => {
    const process = await start();
    const keeping = process.keeping("1", { acl });
    await process.serveUntil("create2");
    await process.disconnect("applied");
    await process.reconnect();
    expect((await served(keeping.promise)).state).toMatchObject({ kind: "present", path: "/n" });
  });

  it("close() leaves another session's znode that has replaced the node", async () => {
    const process = await start();
    const node = await process.keep("1", { acl });
    tree.delete("/n");
    createUnreadable();
    await served(node.close());
    expect([tree.data("/n"), process.logged]).toEqual(["theirs", []]);
  });

  it.each([
    { mode: "persistent", missing: [] },
    { mode: "ephemeral", missing: ["ephemerals"] },
  ] as const)(
    "close() leaves a znode in mode $mode that it cannot identify, and logs that",
    async ({ mode, missing }) => {
      const process = await start(...missing);
      await served((await process.keep("1", { mode, acl })).close());
      expect([tree.data("/n"), process.logged]).toEqual(["1", ["error: failed to delete /n (NO_AUTH)"]]);
    },
  );

  it.each([{ missing: [] }, { missing: ["ephemerals"] }] as const)(
    "keep() rejects with NODE_EXISTS if another znode stays for a session timeout, without $missing",
    async ({ missing }) => {
      createUnreadable();
      const process = await start(...missing);
      await run(1_000);
      const keeping = process.keeping("1", { healthCheck: () => true });
      await run(sessionTimeoutMs - 1);
      expect([keeping.state, process.logged]).toEqual(["pending", [waiting]]);
      await run(1);
      await expect(served(keeping.promise)).rejects.toMatchObject({
        code: "NODE_EXISTS",
        op: "keep",
        path: "/n",
        cause: { code: "NO_AUTH" },
      });
      expect(tree.data("/n")).toBe("theirs");
    },
  );

  it("a node is created when the other znode is deleted, and logs the next such znode again", async () => {
    createUnreadable();
    const process = await start();
    const keeping = process.keeping();
    await run();
    tree.delete("/n");
    const node = await served(keeping.promise);
    tree.delete("/n");
    await process.serveUntil("create2");
    createUnreadable();
    await run();
    expect([node.state, process.logged]).toEqual([{ kind: "absent", reason: "occupied" }, [waiting, waiting]]);
    await run(sessionTimeoutMs);
    process.takeWrites();
    await run(1_000);
    expect([node.state, process.takeWrites()]).toMatchObject([{ error: { code: "NODE_EXISTS" } }, []]);
  });

  it("keep() creates the node if the other znode is deleted just before the watch is set", async () => {
    createUnreadable();
    const process = await start();
    const keeping = process.keeping();
    await process.serveUntil("getEphemerals");
    tree.delete("/n");
    expectOwnZnode(process, await served(keeping.promise));
  });

  it("keep() detects a deletion that the server does not report although exists succeeds", async () => {
    useServerVersion("3.8.0+CVE-2024-23944");
    createUnreadable();
    const process = await start();
    const keeping = process.keeping("1", { mode: "persistent" });
    await run();
    tree.delete("/n");
    expectOwnZnode(process, await served(keeping.promise), "persistent");
  });

  it("for the parent, keep() waits for another znode with a watch on that znode alone", async () => {
    tree.create("/n", CreateMode.ephemeral, 99n);
    deny("/", "read");
    const process = await start();
    const keeping = process.keeping("1", { mode: "persistent" });
    await run();
    tree.delete("/n");
    await served(keeping.promise);
    expect(process.logged).toEqual([]);
  });

  it("keep() does not mistake a throttled listing of the parent for a missing permission", async () => {
    useServerVersion("3.8.0+CVE-2024-23944");
    createUnreadable();
    const process = await start();
    process.rejects = { getChildren: ErrorCode.THROTTLED_OP, getChildren2: ErrorCode.THROTTLED_OP };
    process.keeping("1", { mode: "persistent" });
    await run();
    expect(process.logged).toEqual(["warn: failed to maintain /n; retrying (THROTTLED_OP)"]);
  });
});
