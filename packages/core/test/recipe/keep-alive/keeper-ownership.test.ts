import { CreateMode, ErrorCode } from "@quorate/protocol";
import { describe, expect, it } from "vitest";
import { flushMicrotasks, trackSettled } from "../../../../../test/support/fake/turns.ts";
import { TooLargeError } from "../../../src/errors/client-errors.ts";
import {
  aclWithout,
  deny,
  type KeeperProcess,
  processesForEach,
  reasonOf,
  recordStates,
  run,
  served,
  start,
  statOf,
  tree,
} from "../../support/keeper-processes.ts";

processesForEach();

const yielded = "warn: a newer process has taken over /n; waiting until its znode is deleted";

describe.each([
  { mode: "ephemeral", missing: [] },
  { mode: "persistent", missing: [] },
  { mode: "container", missing: [] },
  { mode: "ephemeral", missing: ["transactions"] },
  { mode: "persistent", missing: ["transactions"] },
] as const)(
  "two processes that keep a path in mode $mode, with the missing capabilities $missing",
  ({ mode, missing }) => {
    async function keeper(data: string, isHealthy = true) {
      const process = await start(...missing);
      process.isHealthy = isHealthy;
      return { process, node: await process.keep(data, { mode, healthCheck: process.healthCheck }) };
    }

    it("the newer process takes the path over, and the older one logs that once and waits", async () => {
      const old = await keeper("same");
      const next = await keeper("same");
      const before = statOf();
      const setting = trackSettled(old.node.set("old"));
      await run(1_000);
      expect([old.node.state, old.node.isPresent]).toEqual([{ kind: "absent", reason: "occupied" }, false]);
      expect([statOf(), tree.paths, next.node.isPresent]).toEqual([before, ["/", "/n"], true]);
      expect([old.process.logged, next.process.logged]).toEqual([[yielded], []]);
      expect(setting.state).toBe(mode === "ephemeral" ? "pending" : "done");
    });

    it("close() of the older node leaves the newer znode, even before it has noticed the takeover", async () => {
      const old = await keeper("old");
      await old.process.disconnect();
      await keeper("new");
      void old.node.close();
      await old.process.reconnect();
      expect([reasonOf(old.node), tree.data("/n")]).toEqual(["closed", "new"]);
    });

    it("the older process does not take the path back in its next session", async () => {
      const old = await keeper("old");
      await old.process.expire();
      await keeper("new");
      await old.process.reconnect();
      expect([reasonOf(old.node), tree.data("/n")]).toEqual(["occupied", "new"]);
    });

    it("an older process that started unhealthy does not replace the newer znode", async () => {
      const old = await keeper("old", false);
      await old.process.expire();
      await keeper("new");
      await old.process.reconnect();
      await old.process.setHealthy(true);
      expect([reasonOf(old.node), tree.data("/n")]).toEqual(["occupied", "new"]);
    });

    it("a newer process that started unhealthy replaces the older znode when it is healthy", async () => {
      const old = await keeper("old");
      const next = await keeper("new", false);
      expect(tree.data("/n")).toBe("old");
      await next.process.setHealthy(true);
      expect([reasonOf(old.node), tree.data("/n")]).toEqual(["occupied", "new"]);
    });

    it("the older process recreates the znode with its latest data after the newer one has closed", async () => {
      const old = await keeper("old");
      const next = await keeper("new");
      trackSettled(old.node.set("latest"));
      await served(next.node.close());
      expect(reasonOf(old.node)).toBe(mode === "container" ? "occupied" : "present");
      await run(100);
      expect([reasonOf(old.node), tree.data("/n"), tree.paths]).toEqual(["present", "latest", ["/", "/n"]]);
      await keeper("newest");
      expect([tree.data("/n"), old.process.logged]).toEqual(["newest", [yielded, yielded]]);
    });

    if (mode === "container") {
      it("neither process creates a child, which would let the server remove the container", async () => {
        await keeper("old");
        const next = await keeper("new");
        expect(statOf().cversion).toBe(0);
        await served(next.node.close());
        await run(100);
        expect([tree.data("/n"), statOf().cversion]).toEqual(["old", 0]);
      });

      it("the newer process owns the path after an operator deletes the znode", async () => {
        const old = await keeper("old");
        await keeper("new");
        tree.delete("/n");
        await run(1_000);
        expect([reasonOf(old.node), tree.data("/n"), statOf().cversion]).toEqual(["occupied", "new", 0]);
      });
    } else if (missing.length === 0) {
      it("the older process owns the path only while the newer one is unhealthy", async () => {
        const old = await keeper("old");
        const next = await keeper("new");
        for (let round = 0; round < 2; round++) {
          await next.process.setHealthy(false);
          expect([reasonOf(old.node), tree.data("/n")]).toEqual(["present", "old"]);
          await next.process.setHealthy(true);
          expect([reasonOf(old.node), tree.data("/n")]).toEqual(["occupied", "new"]);
        }
      });

      it("the newer process reclaims the znode that the older one created while both had no session", async () => {
        const [old, next] = [await keeper("old"), await keeper("new")];
        await old.process.expire();
        await next.process.expire();
        if (mode === "persistent") tree.delete("/n");
        await old.process.reconnect();
        expect(tree.data("/n")).toBe("old");
        await next.process.reconnect();
        expect([reasonOf(old.node), tree.data("/n")]).toEqual(["occupied", "new"]);
      });

      it("two older processes do not replace each other's znode after the newest one has closed", async () => {
        const [first, second, third] = [await keeper("1"), await keeper("2"), await keeper("3")];
        await served(third.node.close());
        expect([reasonOf(first.node), reasonOf(second.node)].sort()).toEqual(["occupied", "present"]);
      });

      it("the older process creates an unmarked znode if the server rejects the marked one permanently", async () => {
        const [old, next] = [await keeper("old"), await keeper("new")];
        old.process.rejects = { multi: ErrorCode.NO_AUTH };
        await served(next.node.close());
        expect(tree.data("/n")).toBe("old");
      });

      it("the older process retries the marked create after a transient error", async () => {
        const [old, next] = [await keeper("old"), await keeper("new")];
        old.process.rejects = { multi: ErrorCode.THROTTLED_OP };
        await next.process.setHealthy(false);
        expect([reasonOf(old.node), tree.paths]).toEqual(["refused", ["/"]]);
        old.process.rejects = {};
        await run(500);
        expect(tree.data("/n")).toBe("old");
      });
    }
  },
);

// Two processes of one release would agree on any mark, so these tests state the marks literally.
describe("a mark has the stat that other releases expect", () => {
  /** Returns the stat after the takeover, and that of the znode that the older process then recreates. */
  async function marks(mode: "ephemeral" | "persistent") {
    await (await start()).keep("old", { mode });
    const next = await (await start()).keep("new", { mode });
    const takenOver = statOf();
    await served(next.close());
    return { takenOver, provisional: statOf() };
  }

  it("in mode ephemeral", async () => {
    const { takenOver, provisional } = await marks("ephemeral");
    expect(takenOver).toMatchObject({ version: 1 });
    expect(provisional).toMatchObject({ version: 2, mzxid: provisional.czxid });
  });

  it("in mode persistent", async () => {
    const { takenOver, provisional } = await marks("persistent");
    expect(takenOver.mzxid).toBeGreaterThan(takenOver.czxid);
    expect(takenOver).toMatchObject({ pzxid: takenOver.mzxid, numChildren: 0 });
    expect(provisional.cversion).toBeGreaterThan(0);
    expect(provisional).toMatchObject({ pzxid: provisional.czxid, numChildren: 0 });
  });
});

describe("keep() over another session's ephemeral znode", () => {
  it.each([0, 1])("creates a znode that a late delete of version %i does not match", async (version) => {
    tree.create("/n", CreateMode.ephemeral, 99n);
    if (version === 1) tree.set("/n", "theirs");
    const process = await start();
    await process.keep();
    expect([tree.data("/n"), statOf().version]).toEqual(["1", 1 - version]);
    expect(process.takeWrites()).toEqual(["create2 /n", "multi", "create2 /n"]);
  });

  it("creates version 0 in place of the znode of its own expired session", async () => {
    const process = await start();
    await process.keep();
    await process.expire("linger");
    await process.reconnect();
    expect(statOf()).toMatchObject({ version: 0, ephemeralOwner: process.session.id });
  });

  it.each([
    ["written", () => tree.set("/n", "again")],
    ["deleted", () => tree.delete("/n")],
  ])("reads the path again if the znode is %s just before the replacement", async (_, change) => {
    tree.create("/n", CreateMode.ephemeral, 99n);
    const process = await start();
    const keeping = process.keeping();
    await process.serveUntil("multi");
    change();
    await served(keeping.promise);
    expect([tree.data("/n"), process.logged]).toEqual(["1", []]);
  });

  /** Rejects the next transaction as the driver does if it exceeds `maxRequestBytes`. */
  async function rejectAsTooLarge(process: KeeperProcess): Promise<void> {
    await process.serveUntil("multi");
    process.session.open.shift()?.reject(new TooLargeError("multi: too large", { op: "multi" }));
    await flushMicrotasks();
  }

  it("sends its data only once, and still raises the version, if the data does not fit twice", async () => {
    tree.create("/n", CreateMode.ephemeral, 99n, "theirs");
    const process = await start();
    const keeping = process.keeping();
    await rejectAsTooLarge(process);
    expect(process.session.open[0]?.operation).toMatchObject({
      operations: [{ op: "delete" }, { data: null }, { op: "setData" }],
    });
    await served(keeping.promise);
    expect([tree.data("/n"), statOf().version, process.logged]).toEqual(["1", 1, []]);
  });

  it.each([
    { version: 0, transactions: 2 },
    { version: 1, transactions: 1 },
  ])(
    "rejects with TOO_LARGE if the smallest replacement of version $version does not fit",
    async ({ version, transactions }) => {
      tree.create("/n", CreateMode.ephemeral, 99n, "theirs");
      if (version === 1) tree.set("/n", "theirs");
      const process = await start();
      const keeping = process.keeping();
      for (let count = 0; count < transactions; count++) await rejectAsTooLarge(process);
      await expect(served(keeping.promise)).rejects.toMatchObject({ code: "TOO_LARGE" });
      expect(tree.data("/n")).toBe("theirs");
    },
  );

  it("replaces the znode without a write if the node's ACL forbids writes", async () => {
    tree.create("/n", CreateMode.ephemeral, 99n, "theirs");
    await (await start()).keep("1", { acl: aclWithout("write") });
    expect([tree.data("/n"), statOf().version]).toEqual(["1", 0]);
  });

  it("sends no other transaction for 500 ms if the replacement is throttled", async () => {
    tree.create("/n", CreateMode.ephemeral, 99n, "theirs");
    const process = await start();
    const keeping = process.keeping();
    await process.serveUntil("multi");
    await process.session.respondWithError(ErrorCode.THROTTLED_OP);
    await run(499);
    expect([keeping.state, tree.data("/n")]).toEqual(["pending", "theirs"]);
    await run(1);
    expect([keeping.state, tree.data("/n"), statOf().version]).toEqual(["done", "1", 1]);
  });

  it("deletes only the version that it has read if the driver has no transactions", async () => {
    tree.create("/n", CreateMode.ephemeral, 99n);
    const process = await start("transactions");
    process.keeping();
    expect(await process.serveUntil("delete")).toMatchObject({ path: "/n", version: 0 });
  });

  it("creates the znode if the other one is deleted just before the read", async () => {
    tree.create("/n", CreateMode.ephemeral, 99n);
    const process = await start();
    const keeping = process.keeping();
    await process.serveUntil("exists");
    tree.delete("/n");
    await served(keeping.promise);
    expect(process.takeWrites()).toEqual(["create2 /n", "create2 /n"]);
  });

  it("rejects with NO_AUTH if it has no permission to delete the znode", async () => {
    tree.create("/n", CreateMode.ephemeral, 99n, "theirs");
    deny("/", "delete");
    await expect((await start()).keep()).rejects.toMatchObject({ code: "NO_AUTH" });
    expect(tree.data("/n")).toBe("theirs");
  });

  it.each([
    ["resolves", "stays", "done"],
    ["rejects", "is deleted", "failed"],
  ])("%s if the parent's ACL forbids creates after the replacement, and the znode %s", async (_, znode, state) => {
    tree.create("/n", CreateMode.ephemeral, 99n);
    const process = await start();
    const keeping = process.keeping();
    await process.serveUntil("multi");
    await process.serveOne();
    deny("/", "create");
    if (znode === "is deleted") tree.delete("/n");
    await run();
    expect(keeping.state).toBe(state);
  });

  it.each([{ missing: [] }, { missing: ["transactions"] }] as const)(
    "rejects with NO_AUTH if creates are forbidden after an unconfirmed replacement, without $missing",
    async ({ missing }) => {
      tree.create("/n", CreateMode.ephemeral, 99n);
      const process = await start(...missing);
      const keeping = process.keeping();
      await process.serveUntil(missing.length === 0 ? "multi" : "delete");
      if (missing.length === 0) tree.set("/n", "again");
      await process.serveOne();
      deny("/", "create");
      await expect(served(keeping.promise)).rejects.toMatchObject({ code: "NO_AUTH", op: "create" });
    },
  );

  it("replaces the znode that the older session creates while the node has no session", async () => {
    tree.create("/n", CreateMode.ephemeral, 99n);
    const process = await start();
    const node = await process.keep();
    await process.expire("linger");
    await process.reconnect();
    await process.expire();
    tree.create("/n", CreateMode.ephemeral, 99n, "theirs");
    await process.reconnect();
    expect([reasonOf(node), tree.data("/n")]).toEqual(["present", "1"]);
  });

  it("yields if the older session replaces the znode in turn", async () => {
    tree.create("/n", CreateMode.ephemeral, 99n);
    const node = await (await start()).keep();
    tree.delete("/n");
    tree.create("/n", CreateMode.ephemeral, 99n, "theirs");
    await run();
    expect([reasonOf(node), tree.data("/n")]).toEqual(["occupied", "theirs"]);
  });
});

describe("keep() over another process's persistent znode", () => {
  async function takingOver(...missing: Parameters<typeof start>) {
    tree.create("/n", CreateMode.persistent, 0n, "theirs");
    const process = await start(...missing);
    return { process, keeping: process.keeping("1", { mode: "persistent" }) };
  }

  it("marks the takeover and writes its data in one transaction, and close() deletes the znode", async () => {
    const { process, keeping } = await takingOver();
    const node = await served(keeping.promise);
    expect([process.takeWrites(), tree.data("/n")]).toEqual([["create2 /n", "multi"], "1"]);
    await served(node.close());
    expect(tree.paths).toEqual(["/"]);
  });

  it.each([{ missing: [] }, { missing: ["transactions"] }] as const)(
    "checks the version and gives the mark the node's ACL, without $missing",
    async ({ missing }) => {
      tree.create("/n");
      const process = await start(...missing);
      const acl = aclWithout("admin");
      process.keeping("1", { mode: "persistent", acl });
      await process.serveUntil("exists");
      const mark = { path: `/n/takeover-${process.session.id}`, acl };
      if (missing.length === 0) {
        const operations = [mark, { op: "delete" }, { op: "setData", version: 0 }];
        expect(await process.serveUntil("multi")).toMatchObject({ operations });
      } else {
        expect(await process.serveUntil("create2")).toMatchObject({ ...mark, flags: 1 });
        expect(await process.serveUntil("setData")).toMatchObject({ version: 0 });
      }
    },
  );

  it.each([
    ["written", () => tree.set("/n", "again")],
    ["deleted", () => tree.delete("/n")],
  ])("reads the path again if the znode is %s just before the takeover", async (_, change) => {
    const { process, keeping } = await takingOver();
    await process.serveUntil("multi");
    change();
    await served(keeping.promise);
    expect([tree.data("/n"), process.logged]).toEqual(["1", []]);
  });

  it("leaves the znode without a warning if it is aborted after the server has rejected the takeover", async () => {
    tree.create("/n", CreateMode.persistent, 0n, "1");
    const process = await start();
    const controller = new AbortController();
    process.rejects = { multi: ErrorCode.THROTTLED_OP };
    process.keeping("1", { mode: "persistent", signal: controller.signal });
    await process.serveUntil("multi");
    controller.abort();
    await process.serveOne();
    process.rejects = {};
    await run(1_000);
    expect([tree.paths, process.logged]).toEqual([["/", "/n"], []]);
  });

  it("retries after 500 ms if the takeover is throttled", async () => {
    const { process, keeping } = await takingOver();
    await process.serveUntil("multi");
    await process.session.respondWithError(ErrorCode.THROTTLED_OP);
    await run(499);
    expect([keeping.state, process.logged]).toEqual([
      "pending",
      ["warn: failed to maintain /n; retrying (THROTTLED_OP)"],
    ]);
    await run(1);
    expect([keeping.state, tree.data("/n")]).toEqual(["done", "1"]);
  });

  it("writes without the mark, and logs that, if it has no permission to create children", async () => {
    const { process, keeping } = await takingOver();
    deny("/n", "create");
    await served(keeping.promise);
    expect([tree.data("/n"), process.logged]).toEqual([
      "1",
      ["warn: cannot mark the takeover of /n: an older process that is still running may overwrite it (NO_AUTH)"],
    ]);
  });

  it.each(["applied", "dropped"] as const)(
    "leaves no mark if the create of the mark is %s without a response",
    async (how) => {
      const { process, keeping } = await takingOver("transactions");
      await process.serveUntil("exists");
      await process.serveUntil("create2");
      await process.disconnect(how);
      await process.reconnect();
      expect([keeping.state, tree.paths, tree.data("/n"), process.logged]).toEqual(["done", ["/", "/n"], "1", []]);
    },
  );

  it("logs that it cannot create the mark if the driver has no transactions", async () => {
    const { process, keeping } = await takingOver("transactions");
    deny("/n", "create");
    await served(keeping.promise);
    expect(process.logged).toEqual([expect.stringContaining("cannot mark the takeover")]);
  });

  it("deletes its mark and writes no data if it is aborted after the mark's response was lost", async () => {
    tree.create("/n", CreateMode.persistent, 0n, "theirs");
    const process = await start("transactions");
    const controller = new AbortController();
    process.keeping("1", { mode: "persistent", signal: controller.signal });
    await process.serveUntil("exists");
    await process.serveUntil("create2");
    await process.disconnect("applied");
    controller.abort();
    await process.reconnect();
    expect([tree.paths, tree.data("/n"), process.logged]).toEqual([["/", "/n"], "theirs", []]);
  });

  it("yields to a process that takes the znode over while it is unhealthy at its start", async () => {
    tree.create("/n", CreateMode.persistent, 0n, "theirs");
    const old = await start();
    old.isHealthy = false;
    const node = await old.keep("old", { mode: "persistent", healthCheck: old.healthCheck });
    await (await start()).keep("new", { mode: "persistent" });
    await old.setHealthy(true);
    expect([tree.data("/n"), node.state]).toMatchObject([
      "new",
      { reason: "occupied", error: { code: "NODE_EXISTS" } },
    ]);
  });
});

describe("a znode of another kind at the path", () => {
  it("makes keep() in mode ephemeral reject with NODE_EXISTS", async () => {
    tree.create("/n", CreateMode.persistent, 0n, "theirs");
    const process = await start();
    await expect(process.keep()).rejects.toMatchObject({ code: "NODE_EXISTS" });
    expect([tree.data("/n"), tree.watched, process.logged]).toEqual(["theirs", [], []]);
  });

  it.each(["persistent", "container"] as const)("makes keep() in mode %s wait for its deletion", async (mode) => {
    tree.create("/n", CreateMode.ephemeral, 99n, "theirs");
    const process = await start();
    const keeping = process.keeping("1", { mode });
    await run(1_000);
    expect([keeping.state, tree.data("/n")]).toEqual(["pending", "theirs"]);
    tree.delete("/n");
    await served(keeping.promise);
    expect([tree.data("/n"), tree.watched, process.logged]).toEqual(["1", ["/n"], []]);
  });

  it("does not delay keep() if it is replaced just before the watch is set", async () => {
    tree.create("/n", CreateMode.ephemeral, 99n);
    const process = await start();
    const keeping = process.keeping("1", { mode: "persistent" });
    await process.serveUntil("exists");
    await process.serveOne();
    tree.delete("/n");
    tree.create("/n");
    await served(keeping.promise);
    expect(tree.data("/n")).toBe("1");
  });

  it("is reported as an error in the state of an ephemeral node that existed before", async () => {
    const node = await (await start()).keep();
    tree.delete("/n");
    tree.create("/n");
    await run();
    expect(node.state).toMatchObject({ reason: "occupied", error: { code: "NODE_EXISTS" } });
  });

  it("makes set() of a persistent node wait until it has been written", async () => {
    const node = await (await start()).keep("1", { mode: "persistent" });
    tree.delete("/n");
    tree.create("/n", CreateMode.ephemeral, 99n);
    const setting = trackSettled(node.set("2"));
    await run();
    expect(setting.state).toBe("pending");
    tree.delete("/n");
    await run();
    expect([setting.state, tree.data("/n")]).toEqual(["done", "2"]);
  });
});

describe("an operator's change", () => {
  it.each(["ephemeral", "persistent"] as const)("to the data does not end the ownership of a %s node", async (mode) => {
    const node = await (await start()).keep("1", { mode });
    const states = recordStates(node);
    tree.set("/n", "edited");
    await run();
    expect(tree.data("/n")).toBe("edited");
    await served(node.set("2"));
    expect([states, tree.data("/n")]).toEqual([["present"], "2"]);
  });

  it.each(["persistent", "container"] as const)(
    "to the children of a %s node keeps close() from deleting it",
    async (mode) => {
      const process = await start();
      const node = await process.keep("1", { mode });
      tree.create("/n/child");
      await served(node.set("2"));
      await served(node.close());
      expect([tree.data("/n"), process.logged]).toEqual(["2", []]);
    },
  );

  it.each([
    ["a persistent znode that has had a child", "persistent", () => [tree.create("/n/c"), tree.delete("/n/c")]],
    ["an ephemeral znode that was written twice", "ephemeral", () => [tree.set("/n", "x"), tree.set("/n", "theirs")]],
  ] as const)("that puts %s at the path is not taken for an older process's", async (_, mode, change) => {
    const node = await (await start()).keep("1", { mode });
    tree.delete("/n");
    tree.create("/n", mode === "ephemeral" ? 1 : 0, 99n, "theirs");
    change();
    await run();
    expect([reasonOf(node), tree.data("/n")]).toEqual(["occupied", "theirs"]);
  });
});

describe("after a restore from a backup", () => {
  it.each(["ephemeral", "persistent", "container"] as const)(
    "a %s node whose session survives rewrites the data that was rolled back",
    async (mode) => {
      const process = await start();
      const node = await process.keep("1", { mode });
      const restore = tree.backup();
      await served(node.set("2"));
      const states = recordStates(node);
      await process.disconnect();
      restore();
      await process.reconnect();
      expect([tree.data("/n"), states]).toEqual(["2", ["present"]]);
    },
  );

  it("a node tries only one create if the backup has another session's znode at its path", async () => {
    tree.create("/n", CreateMode.ephemeral, 99n, "theirs");
    const restore = tree.backup();
    tree.delete("/n");
    const process = await start();
    const node = await process.keep();
    await process.disconnect();
    restore();
    process.takeWrites();
    await process.reconnect();
    expect([reasonOf(node), tree.data("/n"), process.takeWrites()]).toEqual(["occupied", "theirs", ["create2 /n"]]);
  });

  it.each(["taken over", "recreated"])(
    "a node marks its takeover again if the znode predates its being %s",
    async (how) => {
      const old = await start();
      const oldNode = await old.keep("old", { mode: "persistent" });
      await old.expire();
      const restore = tree.backup();
      if (how === "recreated") tree.delete("/n");
      const process = await start();
      await process.keep("new", { mode: "persistent" });
      await process.disconnect();
      restore();
      await process.reconnect();
      await old.reconnect();
      expect([tree.data("/n"), reasonOf(oldNode)]).toEqual(["new", "occupied"]);
    },
  );

  describe.each(["persistent", "container"] as const)("that repeats zxids, a %s node", (mode) => {
    /** The returned backup has a znode whose czxid is higher than that of the node's current znode. */
    async function keptAcrossRestore(origin: "created" | "taken over" = "created") {
      const restoreEmpty = tree.backup();
      for (let writes = 0; writes < 20; writes++) tree.set("/", "");
      if (origin === "taken over") tree.create("/n");
      let restore = tree.backup();
      const process = await start();
      const node = await process.keep("first", { mode });
      if (origin === "created") restore = tree.backup();
      await process.expire();
      restoreEmpty();
      await process.reconnect();
      await served(node.set("second"));
      return { process, node, restore };
    }

    it.each(["created", "taken over"] as const)("rewrites an earlier znode that it has %s", async (origin) => {
      const { process, node, restore } = await keptAcrossRestore(origin);
      await process.expire();
      restore();
      await process.reconnect();
      expect([reasonOf(node), tree.data("/n")]).toEqual(["present", "second"]);
    });

    it("leaves its earlier znode to a process that has taken it over", async () => {
      const { process, node, restore } = await keptAcrossRestore();
      await process.expire();
      restore();
      await (await start()).keep("later", { mode });
      await process.reconnect();
      expect([reasonOf(node), tree.data("/n")]).toEqual(["occupied", "later"]);
    });

    it("leaves its earlier znode if it has ever yielded to a newer process", async () => {
      const { process, node, restore } = await keptAcrossRestore();
      await served((await (await start()).keep("later", { mode })).leave());
      await process.expire();
      restore();
      await process.reconnect();
      expect([reasonOf(node), tree.data("/n")]).toEqual(["occupied", "first"]);
    });
  });
});
