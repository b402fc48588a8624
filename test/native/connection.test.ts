import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { connect, type Transport } from "@quorate/core";
import { netTransport } from "@quorate/core/driver";
import { watchOnce } from "@quorate/core/internal";
import { native } from "@quorate/native";
import { ErrorCode, OpCode } from "@quorate/protocol";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { bundled } from "../support/bundled.ts";
import { failureOf } from "../support/failures.ts";
import { altered } from "./support/altered.ts";
import { OddServer } from "./support/odd-server.ts";

test("a server that says the session has moved is left for another, and the session lives", async () => {
  let isFirst = true;
  await using server = await OddServer.start({
    answer: ({ type, xid, say }) => {
      if (type !== OpCode.setData || !isFirst) return say(xid, type === OpCode.exists ? ErrorCode.NO_NODE : 0);
      isFirst = false;
      say(xid, ErrorCode.SESSION_MOVED);
    },
  });
  await using client = await connect(server.connectString, { driver: native(), retry: false });
  const { id } = client.session;
  expect(await failureOf(client.set("/a", ""))).toMatchObject({ code: "CONNECTION_LOSS", outcome: "not-applied" });
  expect(await client.exists("/a")).toBeUndefined();
  expect(server.handshakes.map(({ sessionId }) => sessionId)).toEqual([0n, id]);
});

test("an answer that the session has expired ends it", async () => {
  await using server = await OddServer.start({
    answer: ({ type, xid, say }) => say(xid, type === OpCode.exists ? ErrorCode.SESSION_EXPIRED : 0),
  });
  await using client = await connect(server.connectString, { driver: native(), retry: false });
  const { session } = client;
  expect(await failureOf(session.exists("/a"))).toMatchObject({ code: "SESSION_EXPIRED" });
  expect(session.signal.aborted).toBe(true);
});

test("an answer to a ping may tell that the servers want authentication, which ends the client", async () => {
  await using server = await OddServer.start({
    sessionTimeoutMs: 600,
    answer: ({ type, xid, say }) => say(xid, type === OpCode.ping ? ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH : 0),
  });
  await using client = await connect(server.connectString, { driver: native() });
  expect(await client.closed).toMatchObject({ code: "SESSION_CLOSED_REQUIRE_SASL_AUTH" });
  expect(server.handshakes).toHaveLength(1);
});

test("an overloaded server that refuses watches is told of them again over the same connection", async () => {
  let refusals = 2;
  await using server = await OddServer.start({
    answer: ({ type, xid, say, socket }) => {
      if (type === OpCode.setWatches) say(xid, refusals-- > 0 ? ErrorCode.THROTTLED_OP : 0);
      else if (type === OpCode.exists) say(xid, ErrorCode.NO_NODE);
      else if (type === OpCode.sync) socket.destroy();
      else say(xid);
    },
  });
  await using client = await connect(server.connectString, { driver: native(), retry: false });
  const { reply } = watchOnce(client.session, { kind: "exists", path: "/a" }, () => {});
  expect(await reply).toBeUndefined();
  await failureOf(client.sync("/"));
  await expect.poll(() => refusals).toBe(-1);
  expect(server.handshakes).toHaveLength(2);
});

test("credentials are followed by a ping: no server counts them as a sign of life", async () => {
  const types: number[] = [];
  await using server = await OddServer.start({
    // So long that no other ping is due.
    sessionTimeoutMs: 600_000,
    answer: ({ type, xid, say }) => {
      types.push(type);
      say(xid);
    },
  });
  await using client = await connect(server.connectString, { driver: native() });
  await client.addAuth({ scheme: "digest", credential: "jo:secret" });
  await expect.poll(() => types.slice(0, 2)).toEqual([OpCode.auth, OpCode.ping]);
});

test("a request that the C client does not take was not applied, and the error says so", async () => {
  await using server = await EmbeddedServer.start();
  const driver = altered(() => ({ a_set: () => -4 }));
  await using client = await connect(server.connectString, { driver, retry: false });
  await client.create("/a", "old");
  expect(await failureOf(client.set("/a", "new"))).toMatchObject({ code: "CONNECTION_LOSS", outcome: "not-applied" });
  // What it did not take is not waited for: answers still belong to their requests.
  expect(Buffer.from((await client.get("/a")).data ?? []).toString()).toBe("old");
});

test("a C client that cannot start is told of when connecting fails", async () => {
  await using server = await EmbeddedServer.start();
  const driver = altered(() => ({ state: 0, init: () => {} }));
  const error = await failureOf(connect(server.connectString, { driver, connectTimeoutMs: 1000 }));
  expect(error).toMatchObject({
    code: "CONNECT",
    message: expect.stringContaining("the C client could not be started"),
  });
});

test("what is asked of a server that reads nothing is refused once too much waits for it", async () => {
  await using server = await EmbeddedServer.start();
  let queuedBytes = 0;
  const transport: Transport = {
    ...netTransport,
    connect(target, events) {
      const stream = netTransport.connect(target, events);
      return {
        get queuedBytes() {
          return queuedBytes;
        },
        get localAddress() {
          return stream.localAddress;
        },
        write: (bytes) => stream.write(bytes),
        destroy: () => stream.destroy(),
      };
    },
  };
  await using client = await connect(server.connectString, { driver: altered(() => ({}), transport), retry: false });
  queuedBytes = 64 * 1024 * 1024;
  expect(await client.exists("/a")).toBeUndefined();
  queuedBytes++;
  expect(await failureOf(client.exists("/a"))).toMatchObject({ code: "CONNECTION_LOSS", outcome: "not-applied" });
});

test("a time to live beyond 32 bits is taken", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { driver: native() });
  // Of which the C client's 32 bits are 0: none at all.
  await client.create("/a", "", { ttlMs: 2 ** 32 });
});

test("closed, it leaves no timer behind", async () => {
  await using server = await EmbeddedServer.start();
  // Test files share this process, so a count here would include their timers.
  const worker = await bundled(new URL("workers/left-timers.ts", import.meta.url));
  const { stdout } = await promisify(execFile)(process.execPath, [worker, server.connectString]);
  expect(JSON.parse(stdout)).toEqual([]);
});
