import { setTimeout as pause } from "node:timers/promises";
import { connect, LeaseLostError } from "@quorate/core";
import { EmbeddedServer, FaultProxy } from "@quorate/testing";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { startReplica } from "../src/replica.ts";

// vitest's default timeouts are too short for a session to expire.
vi.setConfig({ testTimeout: 30_000 });
const eventually = <T>(read: () => T) => expect.poll(read, { timeout: 10_000 });

let server: EmbeddedServer;

beforeEach(async () => {
  // The server caps the service's session timeout, so it notices a crash after 2 s instead of 10 s.
  server = await EmbeddedServer.start({ maxSessionTimeoutMs: 2_000 });
  onTestFinished(() => server.close());
});

/** Starts a replica behind its own proxy, so that a fault affects no other replica. */
async function start(id: string, isHealthy = () => true) {
  const proxy = await FaultProxy.listen({ target: { host: "127.0.0.1", port: server.port } });
  onTestFinished(() => proxy.close());
  const replica = await startReplica(proxy.connectString, id, isHealthy);
  onTestFinished(replica.stop);
  return { ...replica, proxy };
}

/** Starts the leader `a` and the standby `b`. */
async function startTwo(isLeaderHealthy?: () => boolean) {
  const a = await start("a", isLeaderHealthy);
  await eventually(() => a.log).toContain("leading");
  const b = await start("b");
  await eventually(() => b.log).toContain("/members/a alive");
  expect(b.log).not.toContain("leading");
  expect(b.peers()).toEqual(["a", "b"]);
  return { a, b };
}

test("the standby takes over from a crashed leader", async () => {
  const { a, b } = await startTwo();
  await a.proxy.close(); // the server sees a crash: the connection ends, and the session later expires
  await eventually(() => b.log).toContain("leading");
});

test("a crashed replica leaves discovery, and is suspected and then dead", async () => {
  const { a, b } = await startTwo();
  await a.proxy.close();
  await eventually(b.peers).toEqual(["b"]);
  await eventually(() => b.log.filter((line) => line.startsWith("/members/a"))).toEqual([
    "/members/a alive",
    "/members/a suspected",
    "/members/a dead",
  ]);
});

test("the lock passes on from a holder that stalls, and its late write is rejected", async () => {
  const { a, b } = await startTwo();
  const late = a.bill(async () => {
    a.proxy.mode = "blackhole";
    await b.bill(async () => "next"); // gets the lock when a's session expires
    a.proxy.mode = "pass";
    return "late";
  });
  await expect(late).rejects.toBeInstanceOf(LeaseLostError);
  // run() also rejects if the write was not fenced, so check what was stored.
  await using client = await connect(server.connectString);
  expect(await client.exists("/invoice-next")).toBeDefined();
  expect(await client.exists("/invoice-late")).toBeUndefined();
});

test("a replica that is cut off stops leading, and returns as a standby", async () => {
  const { a, b } = await startTwo();
  a.proxy.mode = "blackhole";
  await eventually(b.peers).toEqual(["b"]);
  expect(a.log).toContain("stopped leading");
  a.proxy.mode = "pass";
  await eventually(b.peers).toEqual(["a", "b"]);
  await b.stop();
  await eventually(() => a.log.filter((line) => line === "leading")).toHaveLength(2);
});

test("an unhealthy replica leaves discovery and the group", async () => {
  let isHealthy = true;
  const { b } = await startTwo(() => isHealthy);
  isHealthy = false;
  await eventually(b.peers).toEqual(["b"]);
  await eventually(() => b.log).toContain("/members/a dead");
});

test("a graceful stop hands over without waiting for an expiry", async () => {
  const { a, b } = await startTwo();
  await a.stop();
  await using client = await connect(server.connectString);
  expect(await client.children("/services/billing")).toEqual(["b"]);
  await eventually(() => b.log).toContain("leading");
});

test("an invalid configuration is ignored", async () => {
  const a = await start("a");
  await using operator = await connect(server.connectString);
  await operator.create("/config", '{"limit":20}');
  await eventually(a.limit).toBe(20);
  await operator.set("/config", '{"limit":-1}');
  await eventually(() => a.log).toContain("invalid configuration");
  expect(a.limit()).toBe(20);
});

test("a replica that starts during a short outage waits for its end", async () => {
  server.freeze();
  const [a] = await Promise.all([start("a"), pause(1_000).then(() => server.thaw())]);
  await eventually(() => a.log).toContain("leading");
});
