import { type ConnectRequest, ConnectRequest as ConnectRequestCodec, CreateMode, Writer, Xid } from "@quorate/protocol";
import { describeFrame, type RawConnection } from "../support/raw-connection.ts";
import { create, type Wire, type WireCase } from "../support/wire-case.ts";

/** Sends a connect request and records the result. */
async function hello(wire: Wire, connection: RawConnection, request: Partial<ConnectRequest> = {}): Promise<Hello> {
  const result = await connection.hello(request);
  if (result === undefined) {
    wire.record("hung up");
    return { sessionId: 0n, passwd: Buffer.alloc(16) };
  }
  const { protocolVersion, timeOut, sessionId, passwd, readOnly } = result.response;
  const sameId = sessionId === request.sessionId ? "the same id" : "another id";
  const id = sessionId === 0n ? "no id" : sameId;
  const password = `${passwd?.length} bytes of password${isZero(passwd) ? ", all zero" : ""}`;
  wire.record(
    `${timeOut} ms, ${id}, ${password}, version ${protocolVersion}, ${readOnly ? "read-only, " : ""}${result.bytes} bytes`,
  );
  return { sessionId, passwd: Buffer.from(passwd ?? []) };
}

interface Hello {
  readonly sessionId: bigint;
  readonly passwd: Buffer;
}

function isZero(bytes: Uint8Array | null): boolean {
  return bytes?.every((byte) => byte === 0) ?? true;
}

async function isServed(wire: Wire, connection: RawConnection): Promise<void> {
  connection.request({ op: "exists", path: "/", watch: false });
  wire.record(`a request: ${describeFrame(await connection.next())}`);
}

export const handshakes: readonly WireCase[] = [
  {
    name: "session timeouts are clamped to the server's limits",
    async run(wire) {
      for (const timeOut of [-1, 0, 1, 999, 1000, 1001, 5000, 9999, 10_000, 10_001, 2 ** 31 - 1]) {
        wire.record(`asked for ${timeOut} ms:`);
        await hello(wire, wire.connection(), { timeOut });
      }
    },
  },
  {
    name: "a connect request with unusual fields opens a session",
    async run(wire) {
      for (const request of [
        { protocolVersion: 7 },
        { passwd: null },
        { passwd: Buffer.from("whatever") },
        { readOnly: true },
        { lastZxidSeen: -1n },
      ]) {
        const connection = wire.connection();
        await hello(wire, connection, request);
        await isServed(wire, connection);
      }
    },
  },
  {
    name: "a connect request without the read-only flag is accepted",
    async run(wire) {
      const connection = wire.connection();
      const writer = new Writer();
      ConnectRequestCodec.write(writer, {
        protocolVersion: 0,
        lastZxidSeen: 0n,
        timeOut: 5000,
        sessionId: 0n,
        passwd: Buffer.alloc(16),
        readOnly: false,
      });
      const full = writer.take();
      const frame = Buffer.alloc(4 + full.length - 1);
      frame.writeInt32BE(full.length - 1);
      frame.set(full.subarray(0, -1), 4);
      connection.writeBytes(frame);
      const sent = await connection.frame();
      wire.record(`${sent?.length} bytes`);
      await isServed(wire, connection);
    },
  },
  {
    name: "a client that has seen a later zxid is disconnected",
    async run(wire) {
      const connection = wire.connection();
      await hello(wire, connection, { lastZxidSeen: 2n ** 62n });
      wire.record(describeFrame(await connection.next()));
    },
  },
  {
    name: "a session is resumed by its id and password",
    async run(wire) {
      const first = await wire.sessionWithRoot();
      first.close();
      const before = wire.connection();
      const opened = await hello(wire, before);
      await create(before, `${wire.base}/e`, CreateMode.ephemeral);
      before.close();
      const after = wire.connection();
      const resumed = await hello(wire, after, { ...opened, timeOut: 1500 });
      wire.record(resumed.passwd.equals(opened.passwd) ? "the same password" : "another password");
      const { ephemerals } = await after.call({ op: "getEphemerals", prefixPath: "/" });
      wire.record(`ephemeral znodes: ${ephemerals.join()}`);
    },
  },
  {
    name: "resuming a session with a wrong password fails",
    async run(wire) {
      const owner = wire.connection();
      const opened = await hello(wire, owner);
      for (const passwd of [Buffer.alloc(16, 7), Buffer.alloc(16), Buffer.alloc(0), null, opened.passwd.subarray(1)]) {
        const other = wire.connection();
        await hello(wire, other, { sessionId: opened.sessionId, passwd });
        wire.record(describeFrame(await other.next()));
      }
      await isServed(wire, owner);
    },
  },
  {
    name: "resuming an unknown session fails",
    async run(wire) {
      const connection = wire.connection();
      await hello(wire, connection, { sessionId: 0x1234_5678n, passwd: Buffer.alloc(16, 1) });
      wire.record(describeFrame(await connection.next()));
    },
  },
  {
    name: "resuming a closed session fails",
    async run(wire) {
      const connection = wire.connection();
      const opened = await hello(wire, connection);
      connection.request({ op: "closeSession" });
      wire.record(describeFrame(await connection.next()));
      wire.record(describeFrame(await connection.next()));
      const late = wire.connection();
      await hello(wire, late, opened);
      wire.record(describeFrame(await late.next()));
    },
  },
  {
    name: "a session resumed on a second connection of the same server",
    async run(wire) {
      const first = wire.connection();
      const opened = await hello(wire, first);
      const second = wire.connection();
      await hello(wire, second, opened);
      await isServed(wire, second);
      first.request({ op: "exists", path: "/", watch: false });
      wire.record(`the first one: ${describeFrame(await first.next())}`);
      await isServed(wire, second);
    },
  },
  {
    name: "closing a connection removes its watches",
    async run(wire) {
      const writer = await wire.sessionWithRoot();
      const first = wire.connection();
      const opened = await hello(wire, first);
      await first.call({ op: "getData", path: wire.base, watch: true });
      first.close();
      const second = wire.connection();
      await hello(wire, second, opened);
      await writer.call({ op: "setData", path: wire.base, data: null, version: -1 });
      await isServed(wire, second);
    },
  },
  {
    name: "an invalid first frame closes the connection",
    async run(wire) {
      const lengthOf = (length: number): Buffer => {
        const bytes = Buffer.alloc(4);
        bytes.writeInt32BE(length);
        return bytes;
      };
      for (const [name, bytes] of [
        ["a request of the web", Buffer.from("GET / HTTP/1.1\r\n\r\n")],
        ["a negative length", lengthOf(-5)],
        ["a length above the limit", lengthOf(64 * 1024 * 1024)],
        ["an empty frame", lengthOf(0)],
        ["a short frame", Buffer.concat([lengthOf(5), Buffer.alloc(5)])],
      ] as const) {
        const connection = wire.connection();
        connection.writeBytes(bytes);
        wire.record(`${name}: ${(await connection.frame()) === undefined ? "hung up" : "answered"}`);
      }
      await isServed(wire, await wire.session());
    },
  },
  {
    name: "responses to a ping and to valid and invalid auth packets",
    async run(wire) {
      const connection = await wire.session();
      connection.send(11, () => {}, Xid.ping);
      wire.record(describeFrame(await connection.next()));
      const auth = (scheme: string): void => {
        connection.send(
          100,
          (writer) => {
            writer.int(0);
            writer.string(scheme);
            writer.buffer(Buffer.from("jo:x"));
          },
          Xid.auth,
        );
      };
      auth("digest");
      wire.record(describeFrame(await connection.next()));
      auth("nonsense");
      wire.record(describeFrame(await connection.next()));
      wire.record(describeFrame(await connection.next()));
    },
  },
];

/** For targets with several members. */
export const moves: readonly WireCase[] = [
  {
    name: "a session that has moved to another member",
    async run(wire) {
      const first = wire.connection(wire.servers[0]);
      const opened = await hello(wire, first);
      await isServed(wire, first);
      const second = wire.connection(wire.servers[1]);
      await hello(wire, second, opened);
      await isServed(wire, second);
      first.request({ op: "setData", path: "/", data: null, version: 9 });
      wire.record(`the first one: ${describeFrame(await first.next())}`);
      wire.record(describeFrame(await first.next()));
      await isServed(wire, second);
    },
  },
];
