import { CreateMode, ErrorCode } from "@quorate/protocol";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import type { FakeDriver } from "../../../../../test/support/fake/fake-driver.ts";
import { openClient } from "../../../../../test/support/fake/open-client.ts";
import { flushMicrotasks, rejection, trackSettled } from "../../../../../test/support/fake/turns.ts";
import type { Client } from "../../../src/client/client.ts";
import type { KeepOptions } from "../../../src/recipe/keep-alive/options.ts";
import { EphemeralNode } from "../../../src/recipe/keep-alive.ts";

const someoneElse = 99n;

let client: Client;
let driver: FakeDriver;

beforeEach(async () => {
  vi.useFakeTimers();
  ({ client, driver } = await openClient());
});

afterEach(async () => {
  const closing = client.close();
  await flushMicrotasks();
  await closing;
  expect(vi.getTimerCount()).toBe(0);
  vi.useRealTimers();
});

const tree = (): FakeDriver["tree"] => driver.tree;

async function kept(data = "1", options: KeepOptions = {}): Promise<EphemeralNode> {
  const keeping = EphemeralNode.keep(client, "/n", data, options);
  await driver.session.serve();
  const node = await keeping;
  await driver.session.serve();
  driver.session.takeLog();
  return node;
}

async function served<T>(promise: Promise<T>): Promise<T> {
  await driver.session.serve();
  return promise;
}

function reasonOf({ state }: EphemeralNode): string {
  return state.kind === "absent" ? state.reason : state.kind;
}

/** Ends the session on the server and in the client, then serves the next session. */
async function nextSession(options: { readonly nodeStays: boolean }): Promise<void> {
  const { session } = driver;
  if (!options.nodeStays) await session.endAtServer();
  await session.expire();
  await driver.session.connect();
  await driver.session.serve();
}

describe("EphemeralNode", () => {
  it("keep() sends one request to create the node and one to watch it", async () => {
    const keeping = trackSettled(EphemeralNode.keep(client, "/n", "1"));
    await flushMicrotasks();
    expect(driver.session.takeLog()).toEqual(["create2 /n"]);
    await driver.session.serve(1);
    expect(keeping.state).toBe("done");
    expect(driver.session.takeLog()).toEqual(["exists /n"]);
    await driver.session.serve();
    expect([tree().data("/n"), tree().watched]).toEqual(["1", ["/n"]]);
    const node = await keeping.promise;
    await served(node.close());
    expect([tree().paths, tree().watched]).toEqual([["/"], []]);
  });

  it("close() reads the stat and then deletes that version", async () => {
    const node = await kept();
    tree().set("/n", "an operator's");
    await driver.session.serve();
    driver.session.takeLog();
    await served(node.close());
    expect(driver.session.takeLog()).toEqual(["removeWatches /n", "exists /n", "delete /n"]);
    expect(tree().paths).toEqual(["/"]);
  });

  it("close() leaves a znode that another session has created at the path", async () => {
    const node = await kept();
    await driver.session.disconnect();
    tree().delete("/n");
    const { stat } = tree().create("/n", CreateMode.ephemeral, someoneElse, "theirs");
    const closing = node.close();
    await driver.session.connect();
    await served(closing);
    expect([tree().data("/n"), tree().apply({ op: "exists", path: "/n", watch: false }, 0n, () => {})]).toEqual([
      "theirs",
      { stat },
    ]);
  });

  it.each(["written to", "removed"])(
    "a znode that replaces the node after the stat was read is not %s",
    async (how) => {
      const node = await kept();
      // Make the version differ from that of a new znode.
      tree().set("/n", "an operator's");
      await driver.session.serve();
      const changing = trackSettled(how === "removed" ? node.close() : node.set("2"));
      await driver.session.serve(2);
      const [asked] = driver.session.open;
      expect(asked?.operation).toMatchObject({ op: how === "removed" ? "delete" : "setData", path: "/n", version: 1 });
      tree().delete("/n");
      tree().create("/n", CreateMode.ephemeral, someoneElse, "theirs");
      await driver.session.serve();
      expect(tree().data("/n")).toBe("theirs");
      expect([changing.state, reasonOf(node)]).toEqual(
        how === "removed" ? ["done", "closed"] : ["pending", "occupied"],
      );
      if (how === "removed") return;
      tree().delete("/n");
      await driver.session.serve();
      expect([tree().data("/n"), changing.state, reasonOf(node)]).toEqual(["2", "done", "present"]);
    },
  );

  it("set() succeeds if an operator writes between the stat and the write", async () => {
    const node = await kept();
    const setting = trackSettled(node.set("2"));
    await flushMicrotasks();
    // Serve removeWatches and exists, so that the operator's write comes after them.
    await driver.session.serve(2);
    tree().set("/n", "an operator's");
    await driver.session.serve();
    expect([tree().data("/n"), setting.state]).toEqual(["2", "done"]);
  });

  it("set() writes again after a lost response, and the node stays present", async () => {
    const node = await kept();
    const setting = trackSettled(node.set("2"));
    await driver.session.serve(2);
    expect(driver.session.open.map(({ operation }) => operation.op)).toEqual(["setData"]);
    await driver.session.loseResponses();
    await driver.session.connect();
    // The client retries after a delay.
    await vi.advanceTimersByTimeAsync(1_000);
    await driver.session.serve();
    expect([tree().data("/n"), setting.state, reasonOf(node)]).toEqual(["2", "done", "present"]);
  });

  it("concurrent set() calls result in one write with the latest data", async () => {
    const node = await kept();
    const setting = ["2", "3", "4"].map((data) => trackSettled(node.set(data)));
    await driver.session.serve();
    expect(setting.map(({ state }) => state)).toEqual(["done", "done", "done"]);
    expect(driver.session.takeLog().filter((entry) => entry.startsWith("setData"))).toHaveLength(1);
    expect(tree().data("/n")).toBe("4");
  });

  it("set() rejects on a permanent error, and the node keeps its previous data", async () => {
    const node = await kept();
    const setting = rejection(node.set("2"));
    await driver.session.serve(2);
    await driver.session.respondWithError(ErrorCode.NO_AUTH);
    expect(await setting).toMatchObject({ code: "NO_AUTH" });
    await driver.session.serve();
    expect([node.isPresent, tree().data("/n")]).toEqual([true, "1"]);
  });

  it("set() writes to a sequential znode that it cannot read, and does not create a second one", async () => {
    const node = await kept("1", { mode: "ephemeral-sequential" });
    const { state } = node;
    const path = state.kind === "present" ? state.path : expect.fail("the node is absent");
    vi.spyOn(client.session, "capabilities", "get").mockReturnValue(new Set());
    const setting = node.set("2");
    await driver.session.serve(1);
    await driver.session.respondWithError(ErrorCode.NO_AUTH);
    await served(setting);
    expect([node.state, tree().data(path)]).toEqual([state, "2"]);
    await served(node.close());
  });
});

describe("EphemeralNode after session expiry", () => {
  it("recreates the node in the next session", async () => {
    const node = await kept();
    const states: string[] = [];
    void (async () => {
      for await (const _ of node.states()) states.push(reasonOf(node));
    })();
    await nextSession({ nodeStays: false });
    expect(states).toEqual(["present", "session-lost", "present"]);
    expect(driver.session.log).toEqual(["create2 /n", "exists /n"]);
  });

  it("replaces the expired session's znode in one transaction", async () => {
    const node = await kept();
    const before = node.state.kind === "present" ? node.state.czxid : 0n;
    await nextSession({ nodeStays: true });
    const replacement = ["create2 /n", "exists /n", "multi", "exists /n"];
    expect(driver.session.log).toEqual([...replacement, "create2 /n", "exists /n", "exists /n"]);
    expect(node.state).toMatchObject({ kind: "present", path: "/n" });
    expect(node.state.kind === "present" && node.state.czxid > before).toBe(true);
  });

  it("replaces the expired session's znode even if the response to its create was lost", async () => {
    const node = await kept();
    tree().delete("/n");
    await driver.session.serve(2);
    expect(driver.session.open.map(({ operation }) => operation.op)).toEqual(["create2"]);
    await driver.session.loseResponses();
    expect(tree().paths).toContain("/n");
    await nextSession({ nodeStays: true });
    expect(reasonOf(node)).toBe("present");
    expect(driver.session.log).toContain("multi");
  });

  it("waits for the deletion of a znode that another session has created in the meantime", async () => {
    const node = await kept();
    const { session } = driver;
    await session.endAtServer();
    tree().create("/n", CreateMode.ephemeral, someoneElse, "theirs");
    await session.expire();
    await driver.session.connect();
    await driver.session.serve();
    expect([reasonOf(node), tree().data("/n")]).toEqual(["occupied", "theirs"]);
    tree().delete("/n");
    await driver.session.serve();
    expect([reasonOf(node), tree().data("/n")]).toEqual(["present", "1"]);
  });

  it("is reported as lost after the session's deadline, even before any timer fires", async () => {
    const node = await kept();
    const clock = vi.spyOn(performance, "now").mockReturnValue(performance.now() + 60_000);
    expect([node.isPresent, reasonOf(node)]).toEqual([false, "session-lost"]);
    clock.mockRestore();
    expect(node.isPresent).toBe(true);
  });
});

describe("EphemeralNode when the server rejects the create", () => {
  it("keep() retries after 500 ms on a transient error", async () => {
    const keeping = trackSettled(EphemeralNode.keep(client, "/n"));
    await flushMicrotasks();
    await driver.session.respondWithError(ErrorCode.QUOTA_EXCEEDED);
    await vi.advanceTimersByTimeAsync(499);
    expect([keeping.state, driver.session.open]).toEqual(["pending", []]);
    await vi.advanceTimersByTimeAsync(1);
    await driver.session.serve();
    expect(keeping.state).toBe("done");
  });

  it("keep() rejects without a retry on a permanent error", async () => {
    const keeping = rejection(EphemeralNode.keep(client, "/n"));
    await flushMicrotasks();
    await driver.session.respondWithError(ErrorCode.NO_AUTH);
    expect(await keeping).toMatchObject({ code: "NO_AUTH" });
    await vi.advanceTimersByTimeAsync(2_000);
    expect(driver.session.log).toEqual(["create2 /n"]);
  });

  it("retries on a permanent error when it recreates a deleted node", async () => {
    const node = await kept();
    tree().delete("/n");
    // Serve the exists request and the removal of its watch.
    await driver.session.serve(2);
    await driver.session.respondWithError(ErrorCode.NO_AUTH);
    expect(node.state).toMatchObject({ kind: "absent", reason: "refused", error: { code: "NO_AUTH" } });
    await vi.advanceTimersByTimeAsync(500);
    await driver.session.serve();
    expect(reasonOf(node)).toBe("present");
  });
});

describe("EphemeralNode in ttl mode", () => {
  const touches = (): number => driver.session.takeLog().filter((entry) => entry.startsWith("setData")).length;

  it("rewrites its data three times per ttlMs", async () => {
    tree().create("/n", CreateMode.persistent, 0n, "the process before");
    await kept("1", { mode: "ttl", ttlMs: 900 });
    expect(tree().data("/n")).toBe("1");
    for (let third = 0; third < 3; third++) {
      await vi.advanceTimersByTimeAsync(299);
      await driver.session.serve();
      expect(touches()).toBe(0);
      await vi.advanceTimersByTimeAsync(1);
      await driver.session.serve();
      expect(touches()).toBe(1);
    }
  });

  it.each([900, 3_000])("continues to rewrite its data after a throttled read, with a ttlMs of %i", async (ttlMs) => {
    tree().create("/n");
    const node = await kept("1", { mode: "ttl", ttlMs });
    await vi.advanceTimersByTimeAsync(ttlMs / 3);
    while (!driver.session.takeLog().some((entry) => entry.startsWith("setData"))) await driver.session.serve(1);
    await driver.session.serve(1);
    expect(driver.session.takeLog()).toEqual(["exists /n"]);
    await driver.session.respondWithError(ErrorCode.THROTTLED_OP);
    for (let elapsedMs = 0; elapsedMs < 2 * ttlMs; elapsedMs += 100) {
      await vi.advanceTimersByTimeAsync(100);
      await driver.session.serve();
      expect(node.isPresent).toBe(true);
    }
  });

  it("does not overflow the refresh timer with a ttlMs of 100 days", async () => {
    tree().create("/n");
    await kept("1", { mode: "ttl", ttlMs: 100 * 24 * 3_600_000 });
    await vi.advanceTimersByTimeAsync(1_000);
    await driver.session.serve();
    expect(touches()).toBe(0);
  });
});

describe("the result of a health check", () => {
  it.for([[0], [null], [""], [Number.NaN]])("makes keep() reject if the first check returns %o", async ([result]) => {
    const failure = rejection(EphemeralNode.keep(client, "/n", "1", { healthCheck: () => result as never }));
    expect(await served(failure)).toMatchObject({
      code: "INVALID_ARGUMENT",
      message: expect.stringContaining("return true or nothing to pass"),
    });
    expect(tree().children("/")).not.toContain("n");
  });

  it("leaves the node absent if the first check returns a Response that is not ok", async () => {
    const node = await kept("1", { healthCheck: () => new Response(null, { status: 503 }) });
    expect(reasonOf(node)).toBe("unhealthy");
    expect(tree().children("/")).not.toContain("n");
  });

  it.for([[0], [null], [{ ok: false }]])("removes the znode while a later check returns %o", async ([failed]) => {
    let result: unknown = { ok: true };
    const node = await kept("1", { healthCheck: () => result as never });
    result = failed;
    await vi.advanceTimersByTimeAsync(5_000);
    await driver.session.serve();
    expect(tree().children("/")).not.toContain("n");
    result = true;
    await vi.advanceTimersByTimeAsync(5_000);
    await driver.session.serve();
    expect(reasonOf(node)).toBe("present");
  });
});

describe("keep() of a znode that its session has left", () => {
  it("resolves only when the znode has the new data", async () => {
    await (await kept("old")).leave();
    const dataOnResolve = EphemeralNode.keep(client, "/n", "new").then(() => tree().data("/n"));
    expect(await served(dataOnResolve)).toBe("new");
  });
});
