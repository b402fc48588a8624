import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { connect, netTransport, type Transport } from "@quorate/core";
import { watchOnce } from "@quorate/core/internal";
import { native } from "@quorate/native";
import { ErrorCode, OpCode } from "@quorate/protocol";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { failureOf } from "../support/failures.ts";
import { bundled } from "../support/process/bundled.ts";
import { ScriptedTcpServer } from "./support/scripted-tcp-server.ts";
import { withOverrides } from "./support/with-overrides.ts";

test("the native driver reconnects and keeps its session after SESSION_MOVED", async () => {
  let isFirst = true;
  await using server = await ScriptedTcpServer.start({
    respond: ({ type, xid, reply }) => {
      if (type !== OpCode.setData || !isFirst) return reply(xid, type === OpCode.exists ? ErrorCode.NO_NODE : 0);
      isFirst = false;
      reply(xid, ErrorCode.SESSION_MOVED);
    },
  });
  await using client = await connect(server.connectString, { driver: native(), retry: false });
  const { id } = client.session;
  expect(await failureOf(client.set("/a", ""))).toMatchObject({ code: "CONNECTION_LOSS", outcome: "not-applied" });
  expect(await client.exists("/a")).toBeUndefined();
  expect(server.handshakes.map(({ sessionId }) => sessionId)).toEqual([0n, id]);
});

test("a SESSION_EXPIRED response ends the native driver's session", async () => {
  await using server = await ScriptedTcpServer.start({
    respond: ({ type, xid, reply }) => reply(xid, type === OpCode.exists ? ErrorCode.SESSION_EXPIRED : 0),
  });
  await using client = await connect(server.connectString, { driver: native(), retry: false });
  const { session } = client;
  expect(await failureOf(session.exists("/a"))).toMatchObject({ code: "SESSION_EXPIRED" });
  expect(session.signal.aborted).toBe(true);
});

test("the client closes if a ping fails because the server requires authentication", async () => {
  await using server = await ScriptedTcpServer.start({
    sessionTimeoutMs: 600,
    respond: ({ type, xid, reply }) =>
      reply(xid, type === OpCode.ping ? ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH : 0),
  });
  await using client = await connect(server.connectString, { driver: native() });
  expect(await client.closed).toMatchObject({ code: "SESSION_CLOSED_REQUIRE_SASL_AUTH" });
  expect(server.handshakes).toHaveLength(1);
});

test("the native driver retries a throttled setWatches on the same connection", async () => {
  let rejections = 2;
  await using server = await ScriptedTcpServer.start({
    respond: ({ type, xid, reply, socket }) => {
      if (type === OpCode.setWatches) reply(xid, rejections-- > 0 ? ErrorCode.THROTTLED_OP : 0);
      else if (type === OpCode.exists) reply(xid, ErrorCode.NO_NODE);
      else if (type === OpCode.sync) socket.destroy();
      else reply(xid);
    },
  });
  await using client = await connect(server.connectString, { driver: native(), retry: false });
  const { reply } = watchOnce(client.session, { kind: "exists", path: "/a" }, () => {});
  expect(await reply).toBeUndefined();
  await failureOf(client.sync("/"));
  await eventually(() => expect(rejections).toBe(-1));
  expect(server.handshakes).toHaveLength(2);
});

test("the native driver sends a ping after a credential, which does not confirm the session by itself", async () => {
  const types: number[] = [];
  await using server = await ScriptedTcpServer.start({
    // Long enough that no regular ping is due.
    sessionTimeoutMs: 600_000,
    respond: ({ type, xid, reply }) => {
      types.push(type);
      reply(xid);
    },
  });
  await using client = await connect(server.connectString, { driver: native() });
  await client.addAuth({ scheme: "digest", credential: "jo:secret" });
  await eventually(() => expect(types.slice(0, 2)).toEqual([OpCode.auth, OpCode.ping]));
});

test("a request that the C client rejects fails with outcome not-applied", async () => {
  await using server = await EmbeddedServer.start();
  const driver = withOverrides(() => ({ a_set: () => -4 }));
  await using client = await connect(server.connectString, { driver, retry: false });
  await client.create("/a", "old");
  expect(await failureOf(client.set("/a", "new"))).toMatchObject({ code: "CONNECTION_LOSS", outcome: "not-applied" });
  // The rejected request is forgotten, so later responses still match their requests.
  expect(Buffer.from((await client.get("/a")).data ?? []).toString()).toBe("old");
});

test("connect() reports a C client that fails to start", async () => {
  await using server = await EmbeddedServer.start();
  const driver = withOverrides(() => ({ state: 0, init: () => {} }));
  const error = await failureOf(connect(server.connectString, { driver, connectTimeoutMs: 1000 }));
  expect(error).toMatchObject({
    code: "CONNECT",
    message: expect.stringContaining("the C client could not be started"),
  });
});

test("the native driver rejects requests once 64 MiB are buffered for the server", async () => {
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
  await using client = await connect(server.connectString, {
    driver: withOverrides(() => ({}), transport),
    retry: false,
  });
  queuedBytes = 64 * 1024 * 1024;
  expect(await client.exists("/a")).toBeUndefined();
  queuedBytes++;
  expect(await failureOf(client.exists("/a"))).toMatchObject({ code: "CONNECTION_LOSS", outcome: "not-applied" });
});

test("the native driver keeps at most 1,000 requests in flight, and pings ahead of the others", async () => {
  const held: (() => void)[] = [];
  let heldAtPing: number | undefined;
  await using server = await ScriptedTcpServer.start({
    respond: ({ type, xid, reply }) => {
      const respond = (): void => reply(xid, type === OpCode.exists ? ErrorCode.NO_NODE : 0);
      if (type === OpCode.exists && heldAtPing === undefined) return void held.push(respond);
      if (type === OpCode.ping && held.length >= 1000) {
        heldAtPing = held.length;
        for (const each of held.splice(0)) each();
      }
      respond();
    },
  });
  await using client = await connect(server.connectString, { driver: native() });
  await Promise.all(Array.from({ length: 1500 }, () => client.exists("/a")));
  expect(heldAtPing).toBe(1000);
});

test("the native driver supports a TTL that exceeds 32 bits", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { driver: native() });
  await client.create("/a", "", { ttlMs: 2 ** 32 });
  const znode = server.snapshot().znodes.find(({ path }) => path === "/a");
  expect(znode?.lifetime).toEqual({ kind: "ttl", ttlMs: 2 ** 32 });
});

test("the native driver leaves no timers after close()", async () => {
  await using server = await EmbeddedServer.start();
  // Test files share this process, so a count here would include their timers.
  const worker = await bundled(new URL("workers/left-timers.ts", import.meta.url));
  const { stdout } = await promisify(execFile)(process.execPath, [worker, server.connectString]);
  expect(JSON.parse(stdout)).toEqual([]);
});
