import { CreateMode, ErrorCode } from "@quorate/protocol";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { type Opened, openClient } from "../../../../test/support/fake/open-client.ts";
import { flushMicrotasks, rejection, trackSettled } from "../../../../test/support/fake/turns.ts";
import { ConnectionLossError } from "../../src/errors/client-errors.ts";
import type { Created } from "../../src/operations/znode-types.ts";

const name = "_c_uuid1-n-";
const options = { mode: "ephemeral-sequential", protected: true } as const;

let opened: Opened;

beforeEach(async () => {
  vi.useFakeTimers();
  opened = await openClient();
  opened.driver.tree.create("/l");
});

afterEach(async () => {
  await opened.client.close();
  expect(vi.getTimerCount()).toBe(0);
  vi.useRealTimers();
});

async function pause(): Promise<void> {
  await vi.advanceTimersByTimeAsync(100);
}

/** Serves requests until the create has settled. */
async function finish(creating: Promise<Created>): Promise<Created> {
  const result = trackSettled(creating);
  for (let round = 0; round < 20 && result.state === "pending"; round++) {
    await opened.driver.session.serve();
    await pause();
  }
  return result.promise;
}

describe("a protected create", () => {
  it("sends one request if nothing fails", async () => {
    const { client, driver } = opened;
    const creating = client.create("/l/n-", null, options);
    await driver.session.serve();
    expect(await creating).toMatchObject({ path: `/l/${name}0000000000`, stat: { ephemeralOwner: 1n } });
    expect(driver.session.log).toEqual([`create2 /l/${name}`]);
  });

  it.each(["client", "session"] as const)("on a %s finds its znode after a lost response", async (whose) => {
    const { client, driver } = opened;
    driver.tree.create("/l/_c_other-n-", CreateMode.ephemeralSequential, 9n);
    const creating = (whose === "client" ? client : client.session).create("/l/n-", null, options);
    await driver.session.loseResponses();
    await driver.session.connect();
    const created = await finish(creating);
    expect(created).toMatchObject({ path: `/l/${name}0000000001`, stat: { ephemeralOwner: 1n } });
    expect(driver.tree.children("/l")).toHaveLength(2);
    // The listing follows a quorum sync, because the next server may lag behind the one that received the create.
    expect(driver.session.log).toEqual([
      `create2 /l/${name}`,
      "multi",
      "getChildren /l",
      `exists /l/${name}0000000001`,
    ]);
  });

  it("is sent again if the request never arrived", async () => {
    const { client, driver } = opened;
    const creating = client.create("/l/n-", null, options);
    await flushMicrotasks();
    await driver.session.disconnect();
    await driver.session.connect();
    expect((await finish(creating)).path).toBe(`/l/${name}0000000000`);
    expect(driver.tree.children("/l")).toEqual([`${name}0000000000`]);
  });

  it("replaces the znode that it finds if that belongs to an expired session", async () => {
    const { client, driver } = opened;
    const creating = client.create("/l/n-", null, options);
    await flushMicrotasks();
    await driver.session.loseResponses();
    await driver.session.expire();
    await driver.session.connect();
    expect(await finish(creating)).toMatchObject({ path: `/l/${name}0000000001`, stat: { ephemeralOwner: 2n } });
    expect(driver.tree.children("/l")).toEqual([`${name}0000000001`]);
    expect(driver.session.log).toContain(`delete /l/${name}0000000000`);
  });

  it("succeeds if the expired session's znode disappears before it is deleted", async () => {
    const { client, driver } = opened;
    const creating = trackSettled(client.create("/l/n-", null, options));
    await flushMicrotasks();
    await driver.session.loseResponses();
    await driver.session.expire();
    await driver.session.connect();
    await pause();
    await driver.session.serve(3);
    expect(driver.session.open.map(({ operation }) => operation.op)).toEqual(["delete"]);
    await driver.sessions[0]?.endAtServer();
    expect(await finish(creating.promise)).toMatchObject({ stat: { ephemeralOwner: 2n } });
    expect(driver.tree.children("/l")).toHaveLength(1);
  });

  it("accepts a persistent znode that an earlier session created", async () => {
    const { client, driver } = opened;
    const creating = client.create("/l/n-", null, { mode: "persistent-sequential", protected: true });
    await flushMicrotasks();
    await driver.session.loseResponses();
    await driver.session.expire();
    await driver.session.connect();
    expect((await finish(creating)).path).toBe(`/l/${name}0000000000`);
    expect(driver.tree.children("/l")).toHaveLength(1);
  });

  it("continues if the connection breaks while it creates parents", async () => {
    const { client, driver } = opened;
    const creating = client.create("/x/y/n-", null, { ...options, parents: "container" });
    await driver.session.serve(1);
    await driver.session.disconnect();
    await driver.session.connect();
    expect((await finish(creating)).path).toBe(`/x/y/${name}0000000000`);
  });

  it("on a session survives any number of connection losses, and leaves one znode", async () => {
    const { client, driver } = opened;
    const creating = trackSettled(client.session.create("/l/n-", null, options));
    for (let loss = 0; loss < 20; loss++) {
      await pause();
      if (loss % 2 === 0) await driver.session.disconnect();
      else await driver.session.loseResponses();
      await driver.session.connect();
    }
    await finish(creating.promise);
    expect(driver.tree.children("/l")).toHaveLength(1);
  });

  it("on a session rejects when that session expires", async () => {
    const { client, driver } = opened;
    const creating = rejection(client.session.create("/l/n-", null, options));
    await driver.session.loseResponses();
    await driver.session.expire();
    await pause();
    expect(await creating).toMatchObject({ code: "SESSION_EXPIRED", op: "sync", outcome: "unknown" });
  });

  it("on a session reports an unknown outcome if that session expires while the search is throttled", async () => {
    await opened.client.close();
    opened = await openClient({ retry: false });
    const { client, driver } = opened;
    const creating = rejection(client.session.create("/n-", null, { ...options, mode: "persistent-sequential" }));
    await driver.session.loseResponses();
    await driver.session.connect();
    await driver.session.respondWithError(ErrorCode.THROTTLED_OP);
    await driver.session.expire();
    await pause();
    expect(await creating).toMatchObject({ code: "SESSION_EXPIRED", outcome: "unknown" });
  });

  it.each([
    ["client", "persistent-sequential", { code: "CONNECTION_LOSS", outcome: "unknown" }],
    ["client", "ephemeral-sequential", { code: "CONNECTION_LOSS", outcome: "unknown" }],
    ["session", "persistent-sequential", { code: "CONNECTION_LOSS", outcome: "unknown" }],
    ["session", "ephemeral-sequential", { code: "NO_AUTH" }],
  ] as const)("on a %s in mode %s rejects with %j if the search is denied", async (whose, mode, expected) => {
    const { client, driver } = opened;
    const operations = whose === "client" ? client : client.session;
    const creating = rejection(operations.create("/l/n-", null, { ...options, mode }));
    await driver.session.loseResponses();
    await driver.session.connect();
    await driver.session.serve(1);
    await driver.session.respondWithError(ErrorCode.NO_AUTH);
    expect(await creating).toMatchObject(expected);
  });

  it("on a client rejects with the original connection loss if it cannot determine the outcome", async () => {
    await opened.client.close();
    opened = await openClient({ operationTimeoutMs: 300 });
    const creating = rejection(opened.client.create("/l/n-", null, options));
    // The client copies an error to name the caller's method. The copy has the same cause.
    const cause = new Error("reset during the create");
    const original = new ConnectionLossError("create2: lost", { op: "create2", outcome: "unknown", cause });
    opened.driver.session.open.shift()?.reject(original);
    await opened.driver.session.disconnect();
    await vi.advanceTimersByTimeAsync(500);
    expect(await creating).toMatchObject({ code: "CONNECTION_LOSS", outcome: "unknown", op: "create" });
    expect((await creating).cause).toBe(cause);
  });

  it("on a client rejects as not applied if it was never sent", async () => {
    await opened.client.close();
    opened = await openClient({ operationTimeoutMs: 300 });
    await opened.driver.session.disconnect();
    const creating = rejection(opened.client.create("/l/n-", null, options));
    await vi.advanceTimersByTimeAsync(300);
    expect(await creating).toMatchObject({ code: "CONNECTION_LOSS", outcome: "not-applied", op: "create" });
  });

  it("rejects with the server's error", async () => {
    const { client, driver } = opened;
    const creating = rejection(client.create("/l/n-", null, options));
    await driver.session.respondWithError(ErrorCode.NO_AUTH);
    expect(await creating).toMatchObject({ code: "NO_AUTH", op: "create" });
  });

  it("stops after timeoutMs", async () => {
    const { client, driver } = opened;
    const creating = rejection(client.create("/l/n-", null, { ...options, timeoutMs: 500 }));
    await flushMicrotasks();
    await driver.session.disconnect();
    await vi.advanceTimersByTimeAsync(500);
    expect(await creating).toMatchObject({ code: "TIMEOUT", op: "create", path: "/l/n-", outcome: "unknown" });
    await driver.session.connect();
    await pause();
    expect(driver.session.log).toEqual([`create2 /l/${name}`]);
  });
});
