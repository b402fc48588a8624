import { CreateMode, ErrorCode } from "@quorate/protocol";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import type { FakeDriver } from "../../../../../test/support/fake/fake-driver.ts";
import { openClient } from "../../../../../test/support/fake/open-client.ts";
import { flushMicrotasks, rejection, trackSettled } from "../../../../../test/support/fake/turns.ts";
import { testLogger } from "../../../../../test/support/logger.ts";
import type { Client } from "../../../src/client/client.ts";
import type { KeepMode } from "../../../src/recipe/keep-alive/options.ts";
import { EphemeralNode } from "../../../src/recipe/keep-alive.ts";

const modes = ["ephemeral", "ephemeral-sequential", "persistent", "container"] as const;
const left = "left /n in place: there is no proof that this call created it";

let client: Client;
let driver: FakeDriver;
let logged: string[];

beforeEach(async () => {
  vi.useFakeTimers();
  logged = [];
  const log = (message: string): void => void logged.push(message);
  const logger = testLogger({ warn: log, error: log });
  ({ client, driver } = await openClient({ logger, readOnly: true, sessionTimeoutMs: 30_000 }));
});

afterEach(async () => {
  await client.close();
  await flushMicrotasks();
  expect(vi.getTimerCount()).toBe(0);
  vi.useRealTimers();
});

const tree = (): FakeDriver["tree"] => driver.tree;
const pending = (): string[] => driver.session.open.map(({ operation }) => operation.op);
const creates = (): string[] => driver.session.takeLog().filter((entry) => /^(create|setData)/.test(entry));

/** Serves all requests, including those that follow a backoff. */
async function settle(): Promise<void> {
  for (let round = 0; round < 5; round++) {
    await driver.session.serve();
    await vi.advanceTimersByTimeAsync(1_000);
  }
  await driver.session.serve();
}

async function kept(mode: KeepMode, data = "1"): Promise<EphemeralNode> {
  const keeping = EphemeralNode.keep(client, "/n", data, { mode });
  await driver.session.serve();
  return keeping;
}

/** Starts a `keep()`, and returns a function that aborts it. */
async function started(mode: KeepMode, path = "/n"): Promise<() => Promise<void>> {
  const controller = new AbortController();
  void rejection(EphemeralNode.keep(client, path, "1", { mode, signal: controller.signal }));
  await flushMicrotasks();
  return () => {
    controller.abort();
    return flushMicrotasks();
  };
}

async function reconnect(): Promise<void> {
  await driver.session.connect();
  await settle();
}

describe("an aborted keep()", () => {
  it.each(modes)("does not retry a throttled create in mode %s", async (mode) => {
    const abort = await started(mode);
    await driver.session.respondWithError(ErrorCode.THROTTLED_OP);
    await abort();
    driver.session.takeLog();
    await settle();
    expect([driver.session.log, logged]).toEqual([[], []]);
  });

  it.each(modes)("does not repeat a create that the server never received in mode %s", async (mode) => {
    const abort = await started(mode);
    await driver.session.disconnect();
    await abort();
    driver.session.takeLog();
    await reconnect();
    expect([creates(), tree().paths, logged.includes(left)]).toEqual([[], ["/"], false]);
  });

  it.each(modes)("deletes the znode of a create that was in flight in mode %s", async (mode) => {
    await (await started(mode))();
    await settle();
    expect([tree().paths, logged]).toEqual([["/"], []]);
  });

  it.each(["ephemeral", "ephemeral-sequential"] as const)(
    "deletes the znode of a create whose response was lost in mode %s",
    async (mode) => {
      const abort = await started(mode);
      await driver.session.loseResponses();
      await abort();
      await reconnect();
      expect(tree().paths).toEqual(["/"]);
    },
  );

  it("creates no parent", async () => {
    await (await started("ephemeral", "/deep/n"))();
    await settle();
    expect(tree().paths).toEqual(["/"]);
  });

  it.each(["ephemeral", "persistent"] as const)("does not replace another process's znode in mode %s", async (mode) => {
    tree().create("/n", mode === "ephemeral" ? 1 : 0, 99n, "theirs");
    await (await started(mode))();
    await settle();
    expect(tree().data("/n")).toBe("theirs");
  });

  it("deletes the ephemeral znode of a replacement that was in flight", async () => {
    tree().create("/n", CreateMode.ephemeral, 99n, "theirs");
    const abort = await started("ephemeral");
    await driver.session.serve(2);
    expect(pending()).toEqual(["multi"]);
    await abort();
    await settle();
    expect(tree().paths).toEqual(["/"]);
  });

  it.each(["arrives", "is lost"])("leaves a persistent znode that it took over if the response %s", async (how) => {
    tree().create("/n", CreateMode.persistent, 0n, "theirs");
    const abort = await started("persistent");
    await driver.session.serve(2);
    expect(pending()).toEqual(["multi"]);
    await abort();
    if (how === "is lost") await driver.session.loseResponses().then(reconnect);
    await settle();
    expect([tree().paths, logged.includes(left)]).toEqual([["/", "/n"], true]);
  });

  it("leaves and logs another process's persistent znode with equal data", async () => {
    const abort = await started("persistent");
    await driver.session.disconnect();
    await abort();
    tree().create("/n", CreateMode.persistent, 0n, "1");
    await reconnect();
    expect([tree().paths, logged.includes(left)]).toEqual([["/", "/n"], true]);
  });

  it("leaves an ephemeral znode that the session had before the call", async () => {
    tree().create("/n", CreateMode.ephemeral, driver.session.id, "earlier");
    const abort = await started("ephemeral");
    await driver.session.serve(1);
    await abort();
    await settle();
    expect(tree().data("/n")).toBe("earlier");
  });

  it("leaves the ephemeral znode of an open node of the same client", async () => {
    const node = await kept("ephemeral");
    const { state } = node;
    const abort = await started("ephemeral");
    await driver.session.disconnect();
    await abort();
    await reconnect();
    expect(node.state).toEqual(state);
  });

  it.each(["ephemeral", "persistent"] as const)("never deletes the %s znode of the caller's retry", async (mode) => {
    await (await started(mode))();
    const retry = EphemeralNode.keep(client, "/n", "2", { mode }).then((node) => node.leave());
    await settle();
    await retry;
    expect(tree().data("/n")).toBe("2");
  });
});

describe("EphemeralNode.close()", () => {
  it("stops the retries of a throttled set()", async () => {
    const node = await kept("persistent");
    const setting = rejection(node.set("2"));
    await driver.session.serve(2);
    await driver.session.respondWithError(ErrorCode.THROTTLED_OP);
    driver.session.takeLog();
    void node.close();
    await settle();
    expect([creates(), tree().paths, await setting]).toMatchObject([[], ["/"], { code: "CLOSED" }]);
  });

  it("retries a throttled delete on its own znode", async () => {
    void (await kept("persistent")).close();
    await driver.session.serve(2);
    expect(pending()).toEqual(["delete"]);
    await driver.session.respondWithError(ErrorCode.THROTTLED_OP);
    await settle();
    expect(tree().paths).toEqual(["/"]);
  });

  it("does not retry a throttled delete on a znode that another process has created since", async () => {
    void (await kept("persistent")).close();
    await driver.session.serve(2);
    expect(pending()).toEqual(["delete"]);
    await driver.session.respondWithError(ErrorCode.THROTTLED_OP);
    tree().delete("/n");
    tree().create("/n", CreateMode.persistent, 0n, "1");
    await settle();
    expect(tree().paths).toEqual(["/", "/n"]);
  });

  it("leaves and logs a recreated znode that only equal data identifies", async () => {
    const node = await kept("persistent");
    tree().delete("/n");
    await driver.session.serve(2);
    expect(pending()).toEqual(["create2"]);
    await driver.session.disconnect();
    tree().create("/n", CreateMode.persistent, 0n, "1");
    await reconnect();
    void node.close();
    await settle();
    expect([tree().paths, logged.includes(left)]).toEqual([["/", "/n"], true]);
  });

  it("leaves an ephemeral znode to another open node of the same client, which then deletes it", async () => {
    const [first, second] = [await kept("ephemeral"), await kept("ephemeral", "2")];
    const { state } = second;
    void first.close();
    await settle();
    expect(second.state).toEqual(state);
    void second.close();
    await settle();
    expect(tree().paths).toEqual(["/"]);
  });

  it("restores the data of another open node of the same client that shares the ephemeral znode", async () => {
    await kept("ephemeral");
    const second = await kept("ephemeral", "2");
    await settle();
    expect(tree().data("/n")).toBe("2");
    void second.close();
    await settle();
    expect(tree().data("/n")).toBe("1");
  });

  it("resolves after 2 s on a read-only server, and deletes the znode when the quorum is back", async () => {
    const node = await kept("persistent");
    await driver.session.expire();
    const { session } = driver;
    // A read-only server confirms no session.
    Object.defineProperty(session, "acknowledgedAt", { get: () => undefined, set() {} });
    await session.connect({ readOnly: true });
    const closing = trackSettled(node.close());
    for (let elapsedMs = 0; elapsedMs < 2_000; elapsedMs += 100) {
      expect(closing.state).toBe("pending");
      while (session.open.length > 0) {
        await (pending()[0] === "exists" ? session.serve(1) : session.respondWithError(ErrorCode.NOT_READ_ONLY));
      }
      await vi.advanceTimersByTimeAsync(100);
    }
    expect([closing.state, node.state.kind, tree().paths]).toEqual(["done", "closed", ["/", "/n"]]);
    expect(logged).toContain("/n is not deleted yet; the client deletes it when it reconnects");
    await session.expire();
    await reconnect();
    expect(tree().paths).toEqual(["/"]);
  });
});
