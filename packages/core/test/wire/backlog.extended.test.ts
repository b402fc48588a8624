import { ErrorCode, type Operation, Xid } from "@quorate/protocol";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { silentLogger } from "../../src/diagnostics/logger.ts";
import { type ConnectOptions, connect } from "../../src/index.ts";
import { watchOnce } from "../../src/recipe/deletion-watch.ts";
import { retryIdempotent, retryInSession } from "../../src/recipe/retry.ts";
import { SendBufferLimit } from "../../src/wire/send-buffer-limit.ts";
import { wireDriver } from "../../src/wire/wire-driver.ts";
import { MemoryNetwork, type MemoryStream } from "./support/memory-network.ts";
import { advance, open, rejection } from "./support/open-session.ts";
import { noStat, ScriptedServer } from "./support/scripted-server.ts";

const fullBytes = 64 * 1024 * 1024 + 1;

let network: MemoryNetwork;
let server: ScriptedServer;

beforeEach(() => {
  vi.useFakeTimers();
  network = new MemoryNetwork();
  server = new ScriptedServer(network);
});
afterEach(() => void vi.useRealTimers());

async function connected(options: ConnectOptions = {}) {
  const driver = wireDriver({ transport: network });
  const connecting = connect("10.0.0.1:2181", { driver, logger: silentLogger, sessionTimeoutMs: 6000, ...options });
  await advance(100);
  return await connecting;
}

function setQueuedBytes(bytes: number): void {
  (server.connection.peer as MemoryStream).queuedBytes = bytes;
}

/** Delivers the client's writes in order, each after its transfer time and the latency. */
function slowLink({ latencyMs = 0, bytesPerMs = Number.POSITIVE_INFINITY }): void {
  const { peer } = server.connection;
  const { onData } = peer;
  let idleAt = 0;
  peer.onData = (bytes) => {
    idleAt = Math.max(idleAt, performance.now()) + Math.floor(bytes.length / bytesPerMs);
    setTimeout(() => onData(bytes), idleAt + latencyMs - performance.now());
  };
}

describe("a full send buffer", () => {
  it.each([
    ["retryInSession()", { retry: false }],
    ["retryIdempotent()", { retry: false }],
    ["retryIdempotent()", { retry: { retries: 2000, minDelayMs: 0 } }],
  ] as const)("lets timers run while %s retries with %j", async (loop, options) => {
    await using client = await connected(options);
    setQueuedBytes(fullBytes);
    setTimeout(() => setQueuedBytes(0), 200);
    let attempts = 0;
    const request = () => {
      if (++attempts > 20) throw new Error("the loop spins");
      return (loop === "retryInSession()" ? client.session : client).exists("/a");
    };
    const result =
      loop === "retryInSession()" ? retryInSession(client.session, request) : retryIdempotent(client, request);
    await Promise.all([expect(result).resolves.toBeDefined(), advance(300)]);
  });

  it("lets timers run while a recipe retries to set a watch", async () => {
    await using client = await connected();
    setQueuedBytes(fullBytes);
    setTimeout(() => setQueuedBytes(0), 200);
    const arm = async (): Promise<unknown> => {
      for (let attempts = 0; attempts < 20; attempts++) {
        const { reply } = watchOnce(client.session, { kind: "exists", path: "/a" }, () => {});
        const found = await reply.catch(() => client.session.whenConnected().then(() => undefined));
        if (found !== undefined) return found;
      }
      throw new Error("the loop spins");
    };
    await Promise.all([expect(arm()).resolves.toBeDefined(), advance(300)]);
  });

  it("leaves no backoff timer after close(), and the call rejects with CLOSED", async () => {
    const client = await connected({ retry: { minDelayMs: 60_000, maxDelayMs: 60_000 } });
    setQueuedBytes(fullBytes);
    const failure = rejection(client.exists("/a"));
    await advance(100);
    await Promise.all([client.close(), advance(100)]);
    expect(vi.getTimerCount()).toBe(0);
    expect(await failure).toMatchObject({ code: "CLOSED" });
  });

  it("accepts deletes, pings and closeSession, and rejects other requests", async () => {
    const { session } = open(network);
    await advance(100);
    setQueuedBytes(fullBytes);
    const release = { op: "delete", path: "/a", version: -1 } as const;
    const write = { op: "setData", path: "/a", data: null, version: -1 } as const;
    await session.request(release);
    await session.request({ op: "multi", operations: [{ op: "check", path: "/b", version: 0 }, release] });
    const mixed = rejection(session.request({ op: "multi", operations: [write, release] }));
    await advance(1000);
    expect(await mixed).toMatchObject({ code: "CONNECTION_LOSS", outcome: "not-applied" });
    await session.close();
    expect(server.connection.log).toEqual(["delete", "multi", "ping", "closeSession"]);
  });

  it("accepts at most 8 MiB of deletes until it has drained", () => {
    const limit = new SendBufferLimit();
    const release: Operation = { op: "delete", path: "/".padEnd(1_000_000, "a"), version: -1 };
    const admitted = () => Array.from({ length: 20 }).filter(() => limit.admit(release, fullBytes)).length;
    expect(admitted()).toBe(8);
    expect(limit.admit(release, 0)).toBe(true);
    expect(admitted()).toBe(8);
  });
});

describe("the session survives", () => {
  it.each(["NO_AUTH", "INVALID_ACL", "OPERATION_TIMEOUT"] as const)(
    "a long burst of reads that fail with %s",
    async (code) => {
      await using client = await connected({ retry: false });
      const { session } = client;
      slowLink({ latencyMs: 1000 });
      server.onRequest = ({ xid, operation }, connection) => {
        if (operation?.op === "getData") connection.fail(xid, ErrorCode[code]);
        return operation?.op === "getData";
      };
      const reads = Promise.all(Array.from({ length: 7000 }, () => rejection(session.get("/a"))));
      await advance(8000);
      expect(session.signal.aborted).toBe(false);
      expect((await reads).at(-1)).toMatchObject({ code });
      await Promise.all([client.close(), advance(2000)]);
    },
  );

  it("60 MB of writes on a link of 2 MB/s, which arrive in order", async () => {
    await using client = await connected();
    const { session } = client;
    slowLink({ latencyMs: 20, bytesPerMs: 2000 });
    const data = new Uint8Array(500_000);
    const paths = Array.from({ length: 120 }, (_, index) => `/${index}`);
    const writes = Promise.allSettled(paths.map((path) => session.set(path, data)));
    await advance(31_000);
    await writes;
    expect(session.signal.aborted).toBe(false);
    expect(server.connection.received.map(({ operation }) => (operation as Operation<"setData">).path)).toEqual(paths);
    await Promise.all([client.close(), advance(2000)]);
  });
});

it("writes that waited for the send window keep their order after a disconnect", async () => {
  await using client = await connected();
  const before = server.connection;
  slowLink({ latencyMs: 200 });
  const data = new Uint8Array(300_000);
  const paths = Array.from({ length: 30 }, (_, index) => `/${index}`);
  const writes = Promise.allSettled(
    paths.map((path, index) => client.set(path, data, index % 3 === 0 ? { timeoutMs: 5000 } : {})),
  );
  await advance(1);
  before.peer.close();
  await advance(2000);
  const applied = (await writes).flatMap(({ status }, index) => (status === "fulfilled" ? [paths[index]] : []));
  expect(applied).toEqual(paths.slice(4));
  const resent = server.connection.received.flatMap(({ operation }) =>
    operation?.op === "setData" ? [operation.path] : [],
  );
  expect(resent).toEqual(applied);
});

it("the send window grows on a fast link with a long round trip", async () => {
  await using client = await connected();
  slowLink({ latencyMs: 200 });
  const data = new Uint8Array(500_000);
  const writes = Promise.all(Array.from({ length: 60 }, () => client.set("/a", data)));
  await advance(800);
  expect(server.connection.received).toHaveLength(60);
  await Promise.all([writes, client.close(), advance(2000)]);
});

describe("after a second disconnect, one-shot watches are rearmed", () => {
  const watch = (path: string): Operation => ({ op: "getData", path, watch: true });
  const rearmed = () =>
    server.connection.rearmed.map(({ relativeZxid, dataWatches }) => [relativeZxid, ...dataWatches]);
  const [first, second] = ["/".padEnd(100, "a"), "/".padEnd(100, "b")] as const;

  async function reconnect(): Promise<void> {
    const before = server.connection;
    before.peer.close();
    while (server.connection === before) await advance(10);
  }

  /** Sets two watches that need one frame each, and reconnects to a server at zxid 100 that accepts only the first. */
  async function partlyRearmed(fault: "throttled" | "lost") {
    const { session } = open(network, { maxRequestBytes: 200 });
    await advance(100);
    await Promise.all([session.request(watch(first)), session.request(watch(second))]);
    const before = session.lastZxid;
    server.onRequest = ({ xid, operation }, connection) => {
      if (operation?.op === "getData") connection.reply(xid, "getData", { data: null, stat: noStat }, 100n);
      else if (xid !== Xid.setWatches || connection.rearmed.length !== 2) return false;
      else if (fault === "throttled") connection.fail(xid, ErrorCode.THROTTLED_OP);
      return true;
    };
    await reconnect();
    await session.request(watch("/new"));
    server.onRequest = () => false;
    return { session, before };
  }

  it.each(["throttled", "lost"] as const)("from the earlier zxid only if their setWatches was %s", async (fault) => {
    const { session, before } = await partlyRearmed(fault);
    await reconnect();
    expect(rearmed()).toEqual([
      [100n, first, "/new"],
      [before, second],
    ]);
    await session.close();
  });

  it("from the last zxid if the retry of a throttled setWatches succeeded", async () => {
    const { session, before } = await partlyRearmed("throttled");
    await advance(300);
    expect(rearmed().slice(2)).toEqual([[before, second]]);
    await reconnect();
    expect(rearmed().map(([zxid]) => zxid)).toEqual([100n, 100n]);
    await session.close();
  });
});
