import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { CreateMode, ErrorCode } from "@quorate/protocol";
import { describe, expect, it, vi } from "vitest";
import { rejection, trackSettled } from "../../../../../test/support/fake/turns.ts";
import type { Data } from "../../../src/arguments/arguments.ts";
import type { SharedTrace } from "../../../src/diagnostics/callers.ts";
import { type DataAdapter } from "../../../src/recipe/keep-alive/data-adapter.ts";
import type { KeepOptions } from "../../../src/recipe/keep-alive/options.ts";
import {
  aclWithout,
  deny,
  processesForEach,
  reasonOf,
  recordStates,
  run,
  served,
  start,
  tree,
} from "../../support/keeper-processes.ts";

processesForEach();

describe("keep()", () => {
  it.each([
    [{}, { op: "create2", flags: 1 }],
    [{ mode: "ephemeral-sequential" }, { op: "create2", flags: 3, path: "/_c_uuid1-n" }],
    [{ mode: "persistent" }, { op: "create2", flags: 0 }],
    [{ mode: "container" }, { op: "createContainer", flags: 4 }],
    [
      { mode: "ttl", ttlMs: 900 },
      { op: "createTtl", flags: 5, ttl: 900n },
    ],
  ] as const)("with %o sends the create of that mode", async (options, request) => {
    const process = await start();
    process.keeping("1", options);
    expect(await process.serveUntil(request.op)).toMatchObject(request);
  });

  it.each([
    [{ mode: "x" }, /mode must be one of ephemeral, ephemeral-sequential, ttl, container, persistent, got/],
    [{ mode: "ttl" }, /ttlMs must be/],
    [{ mode: "ttl", ttlMs: 0 }, /ttlMs must be/],
    [{ ttlMs: 5 }, /option "ttlMs" requires mode "ttl", got mode "ephemeral"/],
    [{ ttl: 5 }, /ttl/],
  ])("rejects %o with INVALID_ARGUMENT before any request", async (options, message) => {
    const process = await start();
    const error = await rejection(process.keep("1", options as KeepOptions));
    expect(error).toMatchObject({ code: "INVALID_ARGUMENT", op: "keep", path: "/n" });
    expect(error.message).toMatch(message);
    expect(process.session.log).toEqual([]);
  });

  it("rejects an invalid path with INVALID_ARGUMENT", async () => {
    await expect((await start()).keep("1", {}, "n")).rejects.toMatchObject({ code: "INVALID_ARGUMENT", op: "keep" });
  });

  it.each([
    [{}, /healthCheck.check must be a function/],
    [null, /healthCheck.check must be a function/],
    [false, /healthCheck.check must be a function/],
    [{ check() {}, every: 5 }, /every/],
    [{ check() {}, intervalMs: -1 }, /healthCheck.intervalMs must be/],
  ])("rejects the health check %o with INVALID_ARGUMENT", async (healthCheck, message) => {
    const error = await rejection((await start()).keep("1", { healthCheck } as KeepOptions));
    expect(error).toMatchObject({ code: "INVALID_ARGUMENT", op: "healthCheck" });
    expect(error.message).toMatch(message);
  });

  it.each([
    { missing: [], op: "createContainer" },
    { missing: ["containers"], op: "create2" },
  ] as const)("creates missing parents with $op and the node's ACL, without $missing", async ({ missing, op }) => {
    const process = await start(...missing);
    const acl = aclWithout("admin");
    await process.keep("1", { acl }, "/a/b/n");
    expect(process.takeWrites()).toEqual(expect.arrayContaining([`${op} /a`, `${op} /a/b`]));
    expect(tree.apply({ op: "getAcl", path: "/a" })).toMatchObject({ acl });
  });

  it("rejects with NO_AUTH if it has no permission to create the parent", async () => {
    deny("/", "create");
    const process = await start();
    await expect(process.keep("1", {}, "/a/n")).rejects.toMatchObject({ code: "NO_AUTH", path: "/a" });
    expect(process.takeWrites()).not.toContain("create2 /a");
  });

  it("rejects with CLOSED, and logs nothing, if the client closes first", async () => {
    const process = await start();
    const keeping = process.keeping();
    await process.serveUntil("create2");
    await process.client.close();
    await expect(served(keeping.promise)).rejects.toMatchObject({ code: "CLOSED" });
    expect(process.logged).toEqual([]);
  });

  it("sends nothing if it is aborted before the client has a session", async () => {
    const process = await start();
    await process.expire();
    const controller = new AbortController();
    const keeping = process.keeping("1", { mode: "persistent", signal: controller.signal });
    await run();
    controller.abort();
    await process.reconnect();
    expect([keeping.state, process.session.log, process.logged]).toEqual(["failed", [], []]);
  });

  it("leaves a persistent znode that it could not mark if it is aborted", async () => {
    tree.create("/n", CreateMode.persistent, 0n, "theirs");
    deny("/n", "create");
    const process = await start();
    const controller = new AbortController();
    process.keeping("1", { mode: "persistent", signal: controller.signal });
    await process.serveUntil("multi");
    controller.abort();
    await run();
    expect([tree.data("/n"), process.logged]).toEqual(["theirs", []]);
  });

  it("attributes the first create to keep() and a write to set(), for tracing", async () => {
    const process = await start();
    const calls: unknown[] = [];
    const attributed: number[][] = [];
    const onCaller = (message: unknown): void => void calls.push(message);
    const onShared = (message: unknown): void => {
      const { callers } = message as SharedTrace;
      if (callers.length > 0) attributed.push(callers.map((caller) => calls.indexOf(caller)));
    };
    subscribe("quorate:caller", onCaller);
    subscribe("quorate:shared", onShared);
    try {
      const node = await process.keep();
      await served(node.set("2"));
      tree.delete("/n");
      await run();
    } finally {
      unsubscribe("quorate:caller", onCaller);
      unsubscribe("quorate:shared", onShared);
    }
    expect(attributed).toEqual([[0], [1]]);
  });
});

describe("a node with a health check", () => {
  it("is not created until the first check has passed", async () => {
    const process = await start();
    const keeping = process.keeping("1", { healthCheck: () => new Promise((resolve) => setTimeout(resolve, 50)) });
    await run(49);
    expect([keeping.state, tree.paths]).toEqual(["pending", ["/"]]);
    await run(1);
    expect([keeping.state, tree.paths]).toEqual(["done", ["/", "/n"]]);
  });

  it.each(["ephemeral", "ephemeral-sequential", "persistent"] as const)(
    "exists in mode %s only while the check passes",
    async (mode) => {
      const process = await start();
      const node = await process.keep("1", { mode, healthCheck: process.healthCheck });
      const states = recordStates(node);
      await process.setHealthy(false);
      process.session.takeLog();
      const setting = trackSettled(node.set("2"));
      await run();
      expect([tree.paths, node.isPresent, setting.state, process.session.log]).toEqual([["/"], false, "pending", []]);
      await process.setHealthy(true);
      expect([tree.data(tree.paths[1] as string), setting.state]).toEqual(["2", "done"]);
      expect(states).toEqual(["present", "unhealthy", "present"]);
    },
  );

  it("resolves set() without a write while it is unhealthy and a newer process owns the path", async () => {
    const process = await start();
    const node = await process.keep("old", { mode: "persistent", healthCheck: process.healthCheck });
    await (await start()).keep("new", { mode: "persistent" });
    await process.setHealthy(false);
    await served(node.set("drained"));
    expect([reasonOf(node), tree.data("/n")]).toEqual(["unhealthy", "new"]);
  });

  it("stops checking at close(), even while the delete waits for a connection", async () => {
    const process = await start();
    const check = vi.fn(() => true);
    const node = await process.keep("1", { healthCheck: { check, intervalMs: 100 } });
    await process.disconnect();
    void node.close();
    await run(1_000);
    expect(check).toHaveBeenCalledOnce();
  });

  it("aborts a running check at close() and does not log its error", async () => {
    const process = await start();
    const warn = vi.spyOn(process.client.logger, "warn");
    const controller = new AbortController();
    process.keeping("1", { healthCheck: () => new Promise(() => {}), signal: controller.signal });
    await run();
    controller.abort();
    await run();
    expect(warn).not.toHaveBeenCalled();
  });
});

describe("a node in ttl mode", () => {
  it("counts the time until its next refresh from its last write", async () => {
    const process = await start();
    const node = await process.keep("1", { mode: "ttl", ttlMs: 900 });
    await run(200);
    await served(node.set("2"));
    process.takeWrites();
    await run(299);
    expect(process.takeWrites()).toEqual([]);
    await run(1);
    expect(process.takeWrites()).toEqual(["setData /n"]);
  });

  it("retries a refresh that fails permanently only when the next one is due", async () => {
    const process = await start();
    await process.keep("1", { mode: "ttl", ttlMs: 900 });
    deny("/n", "write");
    process.takeWrites();
    await run(300);
    await run(300);
    expect(process.takeWrites()).toEqual(["setData /n", "setData /n"]);
  });
});

describe("close()", () => {
  const late = "warn: /n is not deleted yet; the client deletes it when it reconnects";

  it("ends states() and rejects a waiting set() with CLOSED", async () => {
    const process = await start();
    process.isHealthy = false;
    const node = await process.keep("1", { healthCheck: process.healthCheck });
    const states = recordStates(node);
    const setting = rejection(node.set("2"));
    await served(node.close());
    expect([states, await served(setting)]).toMatchObject([["unhealthy", "closed", "end"], { code: "CLOSED" }]);
  });

  it("of an ephemeral node waits without a connection until the session's deadline, and logs nothing", async () => {
    const process = await start();
    const node = await process.keep();
    await process.disconnect();
    const leftMs = process.client.session.validUntil - performance.now();
    const closing = trackSettled(node.close());
    await run(leftMs - 1);
    expect(closing.state).toBe("pending");
    // The session checks its deadline once more in the next turn of the event loop.
    await run(2);
    expect([closing.state, process.logged]).toEqual(["done", []]);
  });

  it("of an ephemeral node resolves immediately if its session has expired", async () => {
    const process = await start();
    const node = await process.keep();
    await process.expire();
    await served(node.close());
    expect(reasonOf(node)).toBe("closed");
  });

  it("of a persistent node waits 2 s after the session has ended, and deletes the znode later", async () => {
    const process = await start();
    const node = await process.keep("1", { mode: "persistent" });
    await process.disconnect();
    const closing = trackSettled(node.close());
    await run(5_000);
    await process.expire();
    await run(1_999);
    expect([closing.state, process.logged]).toEqual(["pending", []]);
    await run(1);
    expect([closing.state, process.logged]).toEqual(["done", [late]]);
    await process.reconnect();
    expect(tree.paths).toEqual(["/"]);
  });

  it("of a persistent node logs that it failed if the client closes before the delete", async () => {
    const process = await start();
    const node = await process.keep("1", { mode: "persistent" });
    await process.disconnect();
    const closing = node.close();
    await run();
    await process.client.close();
    await served(closing);
    expect(process.logged).toEqual(["error: failed to delete /n (CLOSED)"]);
  });

  it("of an ephemeral node logs nothing if the client closes before the delete", async () => {
    const process = await start();
    const node = await process.keep();
    const closing = node.close();
    await process.serveUntil("delete");
    await process.client.close();
    await served(closing);
    expect(process.logged).toEqual([]);
  });

  it.each(["ephemeral", "persistent"] as const)("of the client closes a %s node without deleting it", async (mode) => {
    const process = await start();
    const node = await process.keep("1", { mode });
    await served(process.client.close());
    expect([reasonOf(node), tree.data("/n"), process.logged]).toEqual(["closed", "1", []]);
  });

  it("resolves if another client deletes the znode just before the delete", async () => {
    const process = await start();
    const closing = (await process.keep()).close();
    await process.serveUntil("delete");
    tree.delete("/n");
    await served(closing);
    expect(process.logged).toEqual([]);
  });

  it.each([
    ["leave", "close"],
    ["close", "leave"],
  ] as const)("keeps the znode if %s() and %s() are called together", async (first, second) => {
    const node = await (await start()).keep("1", { mode: "persistent" });
    await served(Promise.all([node[first](), node[second]()]));
    expect([reasonOf(node), tree.data("/n")]).toEqual(["closed", "1"]);
  });

  it.each(["ephemeral", "persistent"] as const)(
    "of two %s nodes of one path and client deletes the znode",
    async (mode) => {
      const process = await start();
      const nodes = [await process.keep("1", { mode }), await process.keep("2", { mode })];
      await served(Promise.all(nodes.map((node) => node.close())));
      expect(tree.paths).toEqual(["/"]);
    },
  );

  it("deletes the znode although another node of the path and client is open but unhealthy", async () => {
    const process = await start();
    const node = await process.keep();
    await process.keep("2", { healthCheck: () => false });
    await served(node.close());
    expect(tree.paths).toEqual(["/"]);
  });

  it("retries a denied delete although another node of the path and client is open but unhealthy", async () => {
    const process = await start();
    const node = await process.keep();
    await process.keep("2", { healthCheck: () => false });
    deny("/", "delete");
    await served(node.close());
    expect(tree.paths).toEqual(["/", "/n"]);
    deny("/");
    await run(30_000);
    expect(tree.paths).toEqual(["/"]);
  });

  it("leaves the znode to a node that started after an earlier node of the path has closed", async () => {
    const process = await start();
    const [first, second] = [await process.keep(), await process.keep()];
    await served(first.close());
    const third = await process.keep();
    const states = recordStates(third);
    await served(second.close());
    expect(states).toEqual(["present"]);
  });

  it("deletes a sequential znode although the client keeps another one at the same path", async () => {
    const process = await start();
    const options = { mode: "ephemeral-sequential" } as const;
    const [first] = [await process.keep("1", options), await process.keep("2", options)];
    await served(first.close());
    expect(tree.children("/").map((name) => tree.data(`/${name}`))).toEqual(["2"]);
  });
});

describe("a node with a data adapter", () => {
  class Suffix implements DataAdapter {
    suffix = "a";
    prepared = Promise.resolve();
    onChange: (() => void) | undefined;
    readonly options: { readonly adapter: DataAdapter } = { adapter: this };

    prepare(): Promise<void> {
      return this.prepared;
    }

    adapt(data: Data): Data {
      return `${String(data)}${this.suffix}`;
    }

    attach(rewrite: () => void): void {
      this.onChange = rewrite;
    }

    change(suffix: string): void {
      this.suffix = suffix;
      this.onChange?.();
    }
  }

  class EditedSuffix extends Suffix {
    onEdit(stored: Uint8Array | null): void {
      this.suffix = Buffer.from(stored ?? []).toString("utf8", 1);
    }
  }

  const edit = (text: string) => tree.apply({ op: "setData", path: "/n", data: Buffer.from(text), version: -1 });

  it("reads an edit of its earlier session's znode before it replaces that znode", async () => {
    const process = await start();
    await process.keep("1", new EditedSuffix().options);
    await process.expire("linger");
    edit("1b");
    await process.reconnect();
    expect(tree.data("/n")).toBe("1b");
    expect(process.takeWrites()).not.toContain("setData /n");
  });

  it("writes its data if it has no permission to read an edit", async () => {
    const process = await start();
    const node = await process.keep("1", new EditedSuffix().options);
    process.rejects = { getData: ErrorCode.NO_AUTH };
    edit("1b");
    await served(node.set("2"));
    expect(tree.data("/n")).toBe("2a");
  });

  it("neither reports nor overwrites a znode that replaces its own while it reads an edit", async () => {
    const adapter = new EditedSuffix();
    const process = await start();
    const node = await process.keep("1", adapter.options);
    trackSettled(node.set("2"));
    await process.serveUntil("exists");
    edit("1b");
    await process.serveUntil("getData");
    await process.disconnect();
    const successor = await (await start()).keep("3");
    await served(successor.set("4c"));
    await process.reconnect();
    expect([adapter.suffix, tree.data("/n")]).toEqual(["a", "4c"]);
  });

  it("stores the adapted data, and rewrites it after each change until close()", async () => {
    const adapter = new Suffix();
    const node = await (await start()).keep("1", adapter.options);
    expect([node.data, tree.data("/n")]).toEqual(["1", "1a"]);
    adapter.change("b");
    await run();
    expect(tree.data("/n")).toBe("1b");
    await served(node.close());
    adapter.change("c");
    await run();
    expect(() => tree.data("/n")).toThrow("there is no /n");
  });

  it.each(["create2", "setData"] as const)("rewrites its data if the form changes during %s", async (op) => {
    const adapter = new Suffix();
    const process = await start();
    const keeping = process.keeping("1", adapter.options);
    if (op === "setData") void (await served(keeping.promise)).set("1");
    await process.serveUntil(op);
    adapter.change("b");
    await run();
    expect(tree.data("/n")).toBe("1b");
  });

  it.each([
    ["creates its znode after prepare()", true, ["create2 /n"]],
    ["creates no znode if its health check fails during prepare()", false, []],
  ])("%s", async (_, isHealthy, writes) => {
    const adapter = new Suffix();
    adapter.prepared = new Promise((resolve) => setTimeout(resolve, 1_000));
    const process = await start();
    process.keeping("1", { ...adapter.options, healthCheck: process.healthCheck });
    await run();
    await process.setHealthy(isHealthy);
    // Only the quorum sync before the search for a predecessor.
    expect(process.takeWrites()).toEqual(["multi"]);
    await run(1_000);
    expect(process.takeWrites()).toEqual(writes);
  });
});
