/**
 * The lower bound for the cost of a lock, a leader hand-over and a new instance in Node.js: only the necessary bytes,
 * on bare sockets. Requests that repeat are encoded once, and responses are not decoded.
 */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { setImmediate as nextIteration } from "node:timers/promises";
import {
  ConnectRequest,
  type MultiOperation,
  type MultiReadOperation,
  type Operation,
  type OperationName,
  operations,
  RequestHeader,
  Writer,
} from "@quorate/protocol";
import { httpCommand, type LockSession } from "./http-server.ts";
import { clientOf, measured, pause } from "./quorate-clients.ts";
import { serveCommands } from "./serve-commands.ts";

const everybody = [{ perms: 31, id: { scheme: "world", id: "anyone" } }];
const headerBytes = 4 + 16;

function frame(body: (writer: Writer) => void): Buffer {
  const writer = new Writer();
  writer.frame(() => body(writer));
  return Buffer.from(writer.take());
}

function request<Name extends OperationName>(operation: Operation<Name>): Buffer {
  const { type, request: body } = operations[operation.op];
  return frame((writer) => {
    RequestHeader.write(writer, { xid: 1, type });
    body.write(writer, operation);
  });
}

/** Sends bytes, and resolves with the given number of responses in one buffer. The next read overwrites that buffer. */
type Ask = (bytes: Buffer, responses: number) => Promise<Buffer>;

function open(host: string, port: number): { readonly socket: Socket; readonly ask: Ask } {
  const received = Buffer.alloc(64 * 1024);
  let length = 0;
  let awaited = 0;
  let done: (responses: Buffer) => void = () => {};
  const isComplete = (): boolean => {
    let end = 0;
    for (let left = awaited; left > 0; left--) {
      if (length < end + 4) return false;
      end += 4 + received.readInt32BE(end);
    }
    return length >= end;
  };
  const callback = (bytes: number): boolean => {
    length += bytes;
    if (isComplete()) {
      length = 0;
      done(received);
    }
    return true;
  };
  // Bypasses the stream API, as the client does, so that the lower bound includes no avoidable cost.
  const onread = { buffer: () => (length === 0 ? received : received.subarray(length)), callback };
  const socket = connect({ host, port, noDelay: true, onread });
  const ask: Ask = (bytes, responses) =>
    new Promise((resolve) => {
      awaited = responses;
      done = resolve;
      if (bytes.length > 0) socket.write(bytes);
    });
  return { socket, ask };
}

/** Opens a session with the server at this index, round-robin. */
async function session(servers: string, index: number): Promise<{ readonly ask: Ask; close(): void }> {
  const all = servers.split(",");
  const [host = "", port] = (all[index % all.length] ?? "").split(":");
  const { socket, ask } = open(host, Number(port));
  await once(socket, "connect");
  const hello = { protocolVersion: 0, lastZxidSeen: 0n, timeOut: 30_000, sessionId: 0n, passwd: Buffer.alloc(16) };
  await ask(
    frame((writer) => ConnectRequest.write(writer, { ...hello, readOnly: false })),
    1,
  );
  // A proxy may drop the response, because the server closes the connection right after it.
  return { ask, close: () => socket.end(request({ op: "closeSession" })) };
}

async function cycles(servers: string, base: string, _clients: number, _locks: number, _lanes: number, count: number) {
  const { ask, close } = await session(servers, 0);
  const path = `${base}/lock-0`;
  await ask(request({ op: "create", path, data: null, acl: everybody, flags: 0 }), 1);
  const name = `${path}/_c_00000000-0000-0000-0000-000000000000-lock-`;
  const acquire = Buffer.concat([
    request({ op: "create2", path: name, data: Buffer.from("{}"), acl: everybody, flags: 3 }),
    request({ op: "getChildren", path, watch: false }),
  ]);
  const release = request({ op: "delete", path: `${name}0000000000`, version: -1 });
  const pathStart = release.indexOf("/");
  const latenciesUs = new Float64Array(count);
  const result = await measured(latenciesUs, async () => {
    for (let index = 0; index < count; index++) {
      const start = performance.now();
      const created = await ask(acquire, 2);
      created.copy(release, pathStart, headerBytes + 4, headerBytes + 4 + name.length + 10);
      await ask(release, 1);
      latenciesUs[index] = (performance.now() - start) * 1000;
    }
  });
  close();
  return result;
}

const nothing = Buffer.alloc(0);
let rounds = 0;

/**
 * Each of two sessions has a znode and watches the other's. Measures the time from a delete request until the other
 * session is notified.
 */
async function handOvers(servers: string, base: string, count: number): Promise<object> {
  const sessions = await Promise.all([0, 1].map((index) => session(servers, index)));
  // The znodes of the previous round's sessions may still exist.
  const round = rounds++;
  const paths = [0, 1].map((index) => `${base}/leader-${round}-${index}`);
  const lineUp = paths.map((path, index) =>
    Buffer.concat([
      request({ op: "create", path, data: null, acl: everybody, flags: 1 }),
      request({ op: "exists", path: paths[1 - index] ?? "", watch: true }),
    ]),
  );
  const resign = paths.map((path) => request({ op: "delete", path, version: -1 }));
  const ask = (index: number, bytes: Buffer, responses: number): Promise<Buffer> =>
    (sessions[index % 2] as (typeof sessions)[number]).ask(bytes, responses);
  await ask(0, request({ op: "create", path: paths[0] ?? "", data: null, acl: everybody, flags: 1 }), 1);
  const latenciesUs = new Float64Array(count);
  const result = await measured(latenciesUs, async () => {
    for (let index = 0; index < count; index++) {
      await ask(index + 1, lineUp[(index + 1) % 2] ?? nothing, 2);
      await pause(5);
      const start = performance.now();
      const resigned = ask(index, resign[index % 2] ?? nothing, 1);
      await ask(index + 1, nothing, 1);
      latenciesUs[index] = (performance.now() - start) * 1000;
      await resigned;
    }
  });
  for (const { close } of sessions) close();
  return result;
}

/** One session creates and deletes an entry. The other is notified of both, and reads the entry without decoding it. */
async function arrivals(servers: string, base: string, count: number): Promise<object> {
  const [watcher, writer] = await Promise.all([session(servers, 0), session(servers, 1)]);
  const path = `${base}/orders/new`;
  const data = Buffer.from(JSON.stringify({ name: "orders", id: "new", address: "host", port: 80 }));
  const create = request({ op: "create", path, data, acl: everybody, flags: 0 });
  const read = request({ op: "getData", path, watch: false });
  const remove = request({ op: "delete", path, version: -1 });
  await watcher.ask(request({ op: "addWatch", path: base, mode: 1 }), 1);
  await pause(500);
  const latenciesUs = new Float64Array(count);
  const result = await measured(latenciesUs, async () => {
    for (let index = 0; index < count; index++) {
      const start = performance.now();
      const created = writer.ask(create, 1);
      await watcher.ask(nothing, 1);
      await watcher.ask(read, 1);
      latenciesUs[index] = (performance.now() - start) * 1000;
      await created;
      await Promise.all([writer.ask(remove, 1), watcher.ask(nothing, 1)]);
      await pause(2);
    }
  });
  for (const { close } of [watcher, writer]) close();
  return result;
}

/** Checks the error code that ends a response's header, and its first result, whose type is -1 after a failure. */
function hasFailed(responses: Buffer, start: number): boolean {
  return responses.readInt32BE(start + headerBytes - 4) !== 0 || responses.readInt32BE(start + headerBytes) === -1;
}

/**
 * Sends only the requests of uncontended locks: it knows which directories exist, and does not decode their listings.
 * One transaction is in flight at a time, with the writes of all waiting handlers. One request with their listings
 * follows it in the same round trip.
 */
async function openLockSession(server: string, base: string): Promise<LockSession> {
  const observer = await clientOf(server, 0);
  await observer.sync(base);
  const existing = new Set((await observer.children(base)).map((name) => `${base}/${name}`));
  const { ask } = await session(server, 0);
  const pending: MultiOperation[] = [];
  const listings: MultiReadOperation[] = [];
  let committed = Promise.resolve();
  const flush = async (): Promise<void> => {
    await nextIteration();
    const requests = [request({ op: "multi", operations: pending.splice(0) })];
    if (listings.length > 0) requests.push(request({ op: "multiRead", operations: listings.splice(0) }));
    const responses = await ask(Buffer.concat(requests), requests.length);
    if (hasFailed(responses, 0)) throw new Error(`a transaction below ${base} failed`);
    if (requests.length > 1 && hasFailed(responses, 4 + responses.readInt32BE(0)))
      throw new Error(`a listing below ${base} failed`);
  };
  const commit = (writes: readonly MultiOperation[]): Promise<void> => {
    if (pending.length === 0) committed = committed.then(flush);
    pending.push(...writes);
    return committed;
  };
  const data = Buffer.from("{}");
  return {
    async run(path, callback) {
      const name = `${path}/_c_${randomUUID()}-lock-`;
      const creates: MultiOperation[] = [{ op: "create", path: name, data, acl: everybody, flags: 1 }];
      if (!existing.has(path)) creates.unshift({ op: "createContainer", path, data: null, acl: everybody, flags: 4 });
      listings.push({ op: "getChildren", path, watch: false });
      await commit(creates);
      await callback();
      await commit(creates.toReversed().map((create) => ({ op: "delete", path: create.path, version: -1 })));
    },
    close: () => ask(request({ op: "closeSession" }), 1),
  };
}

await serveCommands({ cycles, http: httpCommand(openLockSession), handOvers, arrivals });
