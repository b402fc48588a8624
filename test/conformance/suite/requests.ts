import { openAcl } from "@quorate/core";
import { CreateMode, errorName, OpCode, type Operation, operations, Reader, Writer } from "@quorate/protocol";
import { describeFrame, type RawConnection, type ServerFrame } from "../support/raw-connection.ts";
import { type Wire, type WireCase } from "../support/wire-case.ts";

/** The servers' limit of one frame, `jute.maxbuffer`. */
const maxFrameBytes = 0xfffff;

/** A request that always gets a response. It shows whether anything else arrives first, or the connection closes. */
const sentinel = { op: "exists", path: "/", watch: false } as const;

/** Records everything that the server sends in reaction to the last request. */
async function recordAll(wire: Wire, connection: RawConnection, what: string, xid: number): Promise<void> {
  const last = connection.request(sentinel);
  const all = await connection.until(last);
  const ofSentinel = (sent: ServerFrame): boolean => sent.kind === "reply" && sent.xid === last;
  const heard = all
    .filter((sent) => !ofSentinel(sent))
    .map((sent) =>
      sent.kind === "reply" && sent.xid === xid ? describeFrame(sent).replace(/ -?\d+/, "") : describeFrame(sent),
    );
  wire.record(`${what}: ${[...heard, ...(all.some(ofSentinel) ? ["goes on"] : [])].join(", ")}`);
}

/**
 * Records only the response. Whether the connection survives a malformed request is unspecified, though it usually
 * does.
 */
async function recordResponse(wire: Wire, connection: RawConnection, what: string): Promise<void> {
  wire.record(`${what}: ${describeFrame(await connection.next()).replace(/ -?\d+/, "")}`);
}

function encoded(operation: Operation): Buffer {
  const writer = new Writer();
  operations[operation.op].request.write(writer, operation as never);
  return writer.take();
}

function bytes(content: Uint8Array): (writer: Writer) => void {
  return (writer) => {
    for (const byte of content) writer.byte(byte);
  };
}

/** One request of each kind, on the case's root. */
function oneOfEach(path: string): readonly Operation[] {
  const creation = { path: `${path}/n`, data: Buffer.from("x"), acl: openAcl, flags: CreateMode.persistent };
  return [
    { op: "create", ...creation },
    { op: "createTtl", ...creation, flags: CreateMode.persistentWithTtl, ttl: 1_000_000n },
    { op: "delete", path, version: -1 },
    { op: "exists", path, watch: false },
    { op: "getData", path, watch: false },
    { op: "setData", path, data: null, version: -1 },
    { op: "getAcl", path },
    { op: "setAcl", path, acl: openAcl, version: -1 },
    { op: "getChildren", path, watch: false },
    { op: "getChildren2", path, watch: false },
    { op: "sync", path },
    { op: "multi", operations: [{ op: "check", path, version: 0 }] },
    { op: "multiRead", operations: [{ op: "getData", path, watch: false }] },
    { op: "addWatch", path, mode: 0 },
    { op: "checkWatches", path, type: 3 },
    { op: "removeWatches", path, type: 3 },
    { op: "getEphemerals", prefixPath: path },
    { op: "getAllChildrenNumber", path },
    // No reconfig: a malformed one takes a member of 3.8.0 down.
  ];
}

export const requests: readonly WireCase[] = [
  {
    name: "unknown opcodes",
    async run(wire) {
      for (const type of [999, 99, 10, -5, OpCode.error, OpCode.notification]) {
        const connection = await wire.session();
        connection.send(type);
        await recordResponse(wire, connection, `operation ${type}`);
      }
    },
  },
  {
    name: "truncated requests",
    async run(wire) {
      for (const operation of oneOfEach(wire.base)) {
        for (const length of [0, 3, encoded(operation).length - 1]) {
          const connection = await wire.session();
          connection.send(operations[operation.op].type, bytes(encoded(operation).subarray(0, length)));
          const how = length < 4 ? `${length} bytes` : "the last byte missing";
          await recordResponse(wire, connection, `${operation.op}, ${how}`);
        }
      }
    },
  },
  {
    name: "requests with trailing bytes",
    async run(wire) {
      await wire.sessionWithRoot();
      for (const operation of oneOfEach(wire.base)) {
        if (operation.op === "delete") continue;
        const connection = await wire.session();
        const longer = Buffer.concat([encoded(operation), Buffer.alloc(5, 1)]);
        const xid = connection.send(operations[operation.op].type, bytes(longer));
        await recordAll(wire, connection, operation.op, xid);
      }
    },
  },
  {
    name: "requests with a string length outside the frame",
    async run(wire) {
      const path = Buffer.alloc(8);
      for (const length of [-2, 2 ** 31 - 1, 500_000]) {
        path.writeInt32BE(length);
        for (const op of ["getData", "delete", "setData", "create", "sync"] as const) {
          const connection = await wire.session();
          connection.send(operations[op].type, bytes(path));
          await recordResponse(wire, connection, `${op}, a path of ${length}`);
        }
      }
    },
  },
  {
    name: "responses echo the request's xid",
    async run(wire) {
      const connection = await wire.session();
      const xids = [1, 1, 0, -3, -5, -7, 2 ** 31 - 1, -(2 ** 31), 5];
      for (const xid of xids) connection.request(sentinel, xid);
      for (const _ of xids) wire.record(describeFrame(await connection.next()).replace(/\d+ bytes/, "ok"));
    },
  },
  {
    name: "responses arrive in request order",
    async run(wire) {
      const connection = await wire.sessionWithRoot();
      const xids: number[] = [];
      for (let round = 0; round < 50; round++) {
        xids.push(
          connection.request({ op: "setData", path: wire.base, data: Buffer.from(`${round}`), version: round }),
        );
        xids.push(connection.request({ op: "getData", path: wire.base, watch: false }));
        xids.push(connection.request({ op: "sync", path: wire.base }));
        xids.push(connection.request({ op: "getData", path: `${wire.base}/missing`, watch: false }));
        xids.push(connection.request({ op: "delete", path: `${wire.base}/missing`, version: -1 }));
      }
      const responses = await connection.until(xids.at(-1) as number);
      const got = responses.map((sent) => (sent.kind === "reply" ? sent.xid : Number.NaN));
      wire.record(got.join() === xids.join() ? "in order" : `${got.join()} instead of ${xids.join()}`);
      const versions = responses.flatMap((sent, index) =>
        index % 5 === 1 && sent.kind === "reply" ? [sent.body.readInt32BE(sent.body.length - 36)] : [],
      );
      wire.record(`each read sees the write before it: ${versions.every((version, round) => version === round + 1)}`);
    },
  },
  {
    name: "the zxid in a response header advances with each write",
    async run(wire) {
      const connection = await wire.sessionWithRoot();
      let before = 0n;
      const ask = async (what: string, operation: Operation): Promise<void> => {
        connection.request(operation);
        const sent = await connection.next();
        if (sent.kind !== "reply") return wire.record(describeFrame(sent));
        const than =
          sent.zxid > before ? "newer than before" : sent.zxid === before ? "as before" : "older than before";
        wire.record(`${what}: ${sent.err === 0 ? "ok" : errorName(sent.err)}, ${than}`);
        before = sent.zxid;
        if (operation.op !== "create2") return;
        const { stat } = operations.create2.reply.read(new Reader(sent.body)) as { readonly stat: { czxid: bigint } };
        wire.record(`that of the creation: ${stat.czxid === sent.zxid}`);
      };
      const path = `${wire.base}/n`;
      await ask("create2", { op: "create2", path, data: null, acl: openAcl, flags: 0 });
      await ask("setData", { op: "setData", path, data: null, version: -1 });
      await ask("a refused setData", { op: "setData", path, data: null, version: 9 });
      await ask("a refused multi", { op: "multi", operations: [{ op: "check", path, version: 9 }] });
      await ask("delete", { op: "delete", path, version: -1 });
    },
  },
  {
    name: "a multi reports a result for each operation",
    async run(wire) {
      const connection = await wire.sessionWithRoot();
      const path = wire.base;
      const check = (version: number): { op: "check"; path: string; version: number } => ({
        op: "check",
        path,
        version,
      });
      for (const versions of [[0], [0, 0], [9], [0, 9], [9, 0], [0, 0, 9, 0, 9], []]) {
        connection.request({ op: "multi", operations: versions.map(check) });
        const sent = await connection.next();
        if (sent.kind !== "reply") return wire.record(describeFrame(sent));
        const { results } = operations.multi.reply.read(new Reader(sent.body));
        const each = results.map((result) =>
          result.op === "error" ? (errorName(result.err) ?? result.err) : result.op,
        );
        wire.record(`${versions.join()} of version 0: header ${sent.err}, ${each.join()}`);
      }
    },
  },
  {
    name: "a request at jute.maxbuffer is accepted, and a larger one is not",
    async run(wire) {
      const connection = await wire.sessionWithRoot();
      const setData = (dataLength: number): Operation<"setData"> => ({
        op: "setData",
        path: wire.base,
        data: Buffer.alloc(dataLength, 1),
        version: -1,
      });
      const maxDataLength = maxFrameBytes - 8 - encoded(setData(0)).length;
      await recordAll(wire, connection, "at the limit", connection.request(setData(maxDataLength)));
      const { data } = await connection.call({ op: "getData", path: wire.base, watch: false });
      wire.record(`all of it is there: ${data?.length === maxDataLength}`);
      const other = await wire.session();
      await recordAll(wire, other, "one byte above", other.request(setData(maxDataLength + 1)));
      const { stat } = await connection.call({ op: "getData", path: wire.base, watch: false });
      wire.record(`versions: ${stat.version}`);
    },
  },
  {
    name: "responses may exceed jute.maxbuffer",
    async run(wire) {
      const connection = await wire.sessionWithRoot();
      const names = Array.from({ length: 150 }, (_, index) => `${index}-`.padEnd(9000, "n"));
      const create = (name: string): Operation<"create"> => ({
        op: "create",
        path: `${wire.base}/${name}`,
        data: null,
        acl: openAcl,
        flags: 0,
      });
      const xids = names.map((name) => connection.request(create(name)));
      await connection.until(xids.at(-1) as number);
      const { children } = await connection.call({ op: "getChildren", path: wire.base, watch: false });
      wire.record(`${children.length} children, ${children.join("").length} characters`);
    },
  },
  {
    name: "requests after closeSession are not applied",
    async run(wire) {
      const connection = await wire.sessionWithRoot();
      connection.request({ op: "closeSession" });
      connection.request({ op: "setData", path: wire.base, data: null, version: -1 });
      wire.record(describeFrame(await connection.next()));
      // Next comes either the close or SESSION_EXPIRED, depending on a race between the real server's threads.
      const other = await wire.session();
      wire.record(`versions: ${(await other.call({ op: "getData", path: wire.base, watch: false })).stat.version}`);
    },
  },
];
