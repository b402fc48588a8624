import { CreateMode, ErrorCode } from "@quorate/protocol";
import { beforeEach, describe, expect, it, vi } from "vitest";
import { rejection } from "../../../../test/support/fake/turns.ts";
import { cleanupTimeoutMs, deleteOwnNode, logFailedCleanup, unlessAbandoned } from "../../src/recipe/cleanup.ts";
import { clientForEach } from "../support/client-for-each.ts";
import { errorLogForEach } from "../support/error-log.ts";

const { logger, errors } = errorLogForEach();
const opened = clientForEach({ logger, sessionTimeoutMs: 600_000 });

describe("deleteOwnNode()", () => {
  beforeEach(() => void opened.driver.tree.create("/mine", CreateMode.ephemeral, 1n));

  it("retries a throttled delete until the znode is gone", async () => {
    const deleting = deleteOwnNode(opened.client.session, "/mine");
    await vi.advanceTimersByTimeAsync(0);
    await opened.driver.session.respondWithError(ErrorCode.THROTTLED_OP);
    await vi.advanceTimersByTimeAsync(1_000);
    await opened.driver.session.serve();
    await deleting;
    expect(opened.driver.tree.paths).toEqual(["/"]);
    expect(errors).toEqual([]);
  });

  it.each([
    ["the znode is missing", () => opened.driver.session.respondWithError(ErrorCode.NO_NODE)],
    ["the session expires", () => opened.driver.session.expire()],
    ["the client closes", () => opened.client.close()],
  ])("resolves and logs no error if %s", async (_, happen) => {
    const deleting = deleteOwnNode(opened.client.session, "/mine");
    await vi.advanceTimersByTimeAsync(0);
    await happen();
    await deleting;
    expect(errors).toEqual([]);
  });

  it("logs a permanent error and rejects with it", async () => {
    const failing = rejection(deleteOwnNode(opened.client.session, "/mine"));
    await vi.advanceTimersByTimeAsync(0);
    await opened.driver.session.respondWithError(ErrorCode.NO_AUTH);
    expect(await failing).toMatchObject({ code: "NO_AUTH" });
    expect(errors).toMatchObject([
      { message: expect.stringMatching("^failed to delete /mine: "), error: await failing },
    ]);
  });
});

describe("30 s after a failed deleteOwnNode(), the session", () => {
  const contender = "/_c_uuid-lock-0000000000";

  /** Fails the delete of a znode whose create is the last write that the session has seen. */
  async function failDelete(path: string, code: number = ErrorCode.NO_AUTH, ownerId = 1n): Promise<void> {
    const { session, tree } = opened.driver;
    tree.create(path, CreateMode.ephemeral, ownerId);
    const [stat] = await Promise.all([opened.client.exists(path), session.serve()]);
    session.lastZxid = stat?.czxid ?? 0n;
    const failing = rejection(deleteOwnNode(opened.client.session, path));
    await vi.advanceTimersByTimeAsync(0);
    await session.respondWithError(code);
    await failing;
  }

  /** Serves the next retry. With `readError`, the server rejects its first read of the znode. */
  async function serveRetry(readError?: number): Promise<void> {
    const { session } = opened.driver;
    await vi.advanceTimersByTimeAsync(30_000);
    if (readError !== undefined) {
      await session.serve(1);
      await session.respondWithError(readError);
      await vi.advanceTimersByTimeAsync(100);
    }
    await session.serve();
  }

  it.each([
    ["deletes the znode if the delete was denied", ErrorCode.NO_AUTH, 1n, ["/"]],
    ["keeps a znode that belongs to another session", ErrorCode.NO_AUTH, 9n, ["/", "/mine"]],
    ["does not retry after another permanent error", ErrorCode.BAD_ARGUMENTS, 1n, ["/", "/mine"]],
  ])("%s", async (_, code, ownerId, paths) => {
    await failDelete("/mine", code, ownerId);
    await serveRetry();
    expect(opened.driver.tree.paths).toEqual(paths);
  });

  it("keeps another session's unreadable znode at the same path", async () => {
    const { tree } = opened.driver;
    await failDelete("/mine");
    tree.delete("/mine");
    tree.create("/mine", CreateMode.ephemeral, 9n);
    await serveRetry(ErrorCode.NO_AUTH);
    expect(tree.paths).toEqual(["/", "/mine"]);
  });

  it("keeps a znode that another session has replaced before the retry of a throttled sync", async () => {
    const { session, tree } = opened.driver;
    await failDelete("/mine");
    await vi.advanceTimersByTimeAsync(30_000);
    await session.respondWithError(ErrorCode.THROTTLED_OP);
    await session.serve(1);
    tree.delete("/mine");
    tree.create("/mine", CreateMode.ephemeral, 9n);
    await vi.advanceTimersByTimeAsync(1_000);
    await session.serve();
    expect(tree.paths).toEqual(["/", "/mine"]);
  });

  describe("on a server without getEphemerals", () => {
    beforeEach(async () => {
      await opened.driver.session.disconnect();
      await opened.driver.session.connect({ serverVersion: "3.5" });
    });

    it("deletes an unreadable znode that has a unique name", async () => {
      await failDelete(contender);
      await serveRetry(ErrorCode.NO_AUTH);
      expect(opened.driver.tree.paths).toEqual(["/"]);
    });

    it("keeps any other unreadable znode until a read proves its owner", async () => {
      await failDelete("/mine");
      await serveRetry(ErrorCode.NO_AUTH);
      expect(opened.driver.tree.paths).toEqual(["/", "/mine"]);
      await serveRetry();
      expect(opened.driver.tree.paths).toEqual(["/"]);
    });
  });
});

describe("unlessAbandoned()", () => {
  it("throws if the call is already abandoned", () => {
    expect(() => unlessAbandoned(() => true)).toThrow("write: the call was abandoned");
  });

  it("prevents a write that is abandoned while it waits for a connection, and lets another write through", async () => {
    const { session } = opened.client;
    let isAbandoned = false;
    await opened.driver.session.disconnect();
    const failing = rejection(
      session.create(
        "/abandoned",
        "",
        unlessAbandoned(() => isAbandoned),
      ),
    );
    const creating = session.create(
      "/wanted",
      "",
      unlessAbandoned(() => false),
    );
    isAbandoned = true;
    await opened.driver.session.connect();
    await opened.driver.session.serve();
    await creating;
    expect(await failing).toMatchObject({ code: "ABORTED", op: "write", outcome: "not-applied" });
    expect(opened.driver.tree.paths).toEqual(["/", "/wanted"]);
  });
});

describe("logFailedCleanup()", () => {
  it("logs an error only for its first caller", () => {
    const error = new Error("failed");
    logFailedCleanup(logger, "inner", error);
    logFailedCleanup(logger, "outer", error);
    expect(errors).toEqual([{ message: "inner", error }]);
  });

  it.each([null, undefined, "failed"])("logs the thrown value %s, which is not an object", (error) => {
    logFailedCleanup(logger, "cleanup", error);
    expect(errors).toEqual([{ message: "cleanup", error }]);
  });
});

it("cleanupTimeoutMs() allows 500 ms while the client is connected, and no time during a disconnect", async () => {
  const timeoutMs = cleanupTimeoutMs(opened.client);
  expect(timeoutMs()).toBe(500);
  await opened.driver.session.disconnect();
  expect(timeoutMs()).toBe(0);
});
