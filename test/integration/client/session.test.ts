import { ClosedError, type ConnectionState, connect, SessionExpiredError } from "@quorate/core";
import { afterEach, beforeEach, describe, expect, inject, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { failureOf } from "../../support/failures.ts";
import type { Proxy } from "../../support/network/proxies.ts";
import { ask, proxyTo } from "../../support/network/wire.ts";
import { holdEventLoop } from "../../support/process/hold-event-loop.ts";
import { ownPath } from "../../support/servers/own-path.ts";

const { members } = inject("zookeeper");
const [server = ""] = members;

let proxy: Proxy;

beforeEach(async () => {
  proxy = await proxyTo(server);
});

afterEach(async () => {
  await proxy.close();
});

const hex = (id: bigint): string => `0x${BigInt.asUintN(64, id).toString(16)}`;

describe("a session", () => {
  test("appears on the server with its id, timeout and ephemeral znodes until close()", async () => {
    const client = await connect(server, { sessionTimeoutMs: 6000 });
    const { id, negotiatedTimeoutMs } = client.session;
    expect(negotiatedTimeoutMs).toBe(6000);
    const path = await ownPath(client);
    await client.create(`${path}/mine`, null, { mode: "ephemeral" });
    expect(await ask(server, "cons")).toMatch(new RegExp(`sid=${hex(id)},.*to=6000,`));
    expect(await ask(server, "dump")).toMatch(new RegExp(`${hex(id)}:\\n\\t${path}/mine\\n`));
    await client.close();
    // The server removes the connection from its list some time after it has confirmed the close.
    await eventually(async () => !(await ask(server, "cons")).includes(hex(id)));
    expect(await ask(server, "dump")).not.toContain(hex(id));
  });

  // A tick is 500 ms, and the servers grant 2 to 120 ticks.
  test.each([
    [100, 1000],
    [2345, 2345],
    [90_000, 60_000],
  ])("that requests a timeout of %i ms is granted %i ms", async (sessionTimeoutMs, granted) => {
    await using client = await connect(server, { sessionTimeoutMs });
    const { session } = client;
    expect(session.negotiatedTimeoutMs).toBe(granted);
    const leftMs = session.validUntil - performance.now();
    expect(leftMs).toBeLessThanOrEqual(granted * 0.75);
    await using cautious = await connect(server, { sessionTimeoutMs: granted, sessionMarginMs: granted / 2 });
    expect(cautious.session.validUntil - performance.now()).toBeLessThanOrEqual(granted / 2);
  });

  // A follower may die before it reports to the leader: see test/simulation/found/silence-before-a-partition.test.ts.
  test("counts its deadline from the start of a pause until the server has responded for a while", async () => {
    const sessionTimeoutMs = 10_000;
    await using client = await connect(server, { sessionTimeoutMs, sessionMarginMs: 1_000 });
    const { session } = client;
    const deadlineFromPause = performance.now() + sessionTimeoutMs;
    holdEventLoop(2_200);
    await session.exists("/");
    expect(session.validUntil).toBeLessThan(deadlineFromPause);
    await eventually(() => session.validUntil > deadlineFromPause);
  });

  test("stays alive and extends its deadline while it is idle", async () => {
    // The client drops the connection if a ping gets no response within a quarter of this.
    const sessionTimeoutMs = 4000;
    await using client = await connect(proxy.connectString, { sessionTimeoutMs });
    const { session } = client;
    const { requests } = proxy.stats();
    const longAfter = session.validUntil + sessionTimeoutMs;
    await eventually(() => session.validUntil > longAfter);
    expect(client.session).toBe(session);
    expect(session.signal.aborted).toBe(false);
    expect(proxy.stats().requests).toBe(requests);
    expect(proxy.stats().connections).toBe(1);
  });

  test("survives a lost connection, and keeps its ephemeral znodes", async () => {
    await using client = await connect(proxy.connectString);
    const { session } = client;
    const path = await ownPath(client);
    await client.create(`${path}/mine`, null, { mode: "ephemeral" });
    for (let round = 0; round < 3; round++) {
      proxy.cut();
      expect(await session.ephemerals(path)).toEqual([`${path}/mine`]);
    }
    expect(client.session).toBe(session);
    expect(session.signal.aborted).toBe(false);
  });
});

test("after close(), calls reject with ClosedError, which is also the reason of the session's signal", async () => {
  const client = await connect(server);
  const { session } = client;
  const path = await ownPath(client);
  await client.close();
  expect(session.signal.aborted).toBe(true);
  expect(session.signal.reason).toBeInstanceOf(ClosedError);
  for (const call of [session.get(path), session.create(`${path}/late`), client.get(path), session.whenConnected()]) {
    expect(await failureOf(call)).toBeInstanceOf(ClosedError);
  }
});

test("an expired session rejects its calls without retrying them, while the client's calls continue in the next session", async () => {
  await using client = await connect(proxy.connectString, { sessionTimeoutMs: 2000, operationTimeoutMs: 20_000 });
  await using observer = await connect(server);
  const first = client.session;
  const path = await ownPath(observer);
  await client.sync(path);
  await first.create(`${path}/mine`, null, { mode: "ephemeral" });
  const states: ConnectionState[] = [];
  const following = (async () => {
    for await (const state of client.states()) states.push(state);
  })();

  proxy.mode = "refuse";
  proxy.cut();
  await eventually(() => client.state !== "connected");
  const pinned = failureOf(first.create(`${path}/pinned`));
  const free = client.create(`${path}/free`);
  await eventually(() => first.signal.aborted);
  expect(first.signal.reason).toBeInstanceOf(SessionExpiredError);
  expect(performance.now()).toBeGreaterThanOrEqual(first.validUntil);
  proxy.mode = "pass";

  expect(await pinned).toMatchObject({ code: "SESSION_EXPIRED", op: "create", path: `${path}/pinned` });
  expect(await failureOf(first.get(path))).toMatchObject({ code: "SESSION_EXPIRED", outcome: "not-applied" });
  expect((await free).path).toBe(`${path}/free`);
  const next = await client.whenConnected();
  expect(next.id).not.toBe(first.id);
  await observer.sync(path);
  await eventually(async () => (await observer.children(path)).join() === "free");
  await client.close();
  await following;
  expect(states).toEqual(["connected", "suspended", "lost", "connected", "closed"]);
});
