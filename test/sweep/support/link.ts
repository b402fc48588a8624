import type { ByteStream, StreamEvents, StreamTarget, Transport } from "@quorate/core";
import {
  ConnectResponse,
  ErrorCode,
  errorName,
  FrameDecoder,
  MultiResults,
  type Operation,
  operationName,
  operations,
  Reader,
  WatcherEvent,
  Writer,
  writeRequest,
  Xid,
} from "@quorate/protocol";
import { currentTurn } from "./virtual-time.ts";

/** A request of the client under test. Unless a fault calls one of the methods, the server receives and answers it. */
export interface Request {
  readonly operation: Operation;
  /** The server receives neither this request nor a later one of this connection. */
  drop(): void;
  /** The client receives neither the response nor anything else on this connection. */
  dropResponse(): void;
  /**
   * Like `drop()`, but the server applies the request before the session's next write or sync. That is how a write looks
   * from a follower that lags.
   */
  applyLate(): void;
  /** The server does not apply the request, and responds with this error. */
  reject(code: number): void;
  /** The server applies the request, and responds with this error. */
  replaceResponse(code: number): void;
}

/** More than the client buffers for a server that is not reading. */
const fullBufferBytes = 2 ** 27;

/** No scenario attempts this many requests in one turn of the event loop, unless a retry does not yield. */
const maxAttemptsPerTurn = 1_000;

/** Takes the place of a rejected request, so that the error arrives in order. */
const harmlessRead: Operation = { op: "exists", path: "/", watch: false };

/** No request of the client has this xid. */
const lateXid = 2 ** 31 - 1;

/** The network between the client under test and the server. It shows each request to `onRequest`. */
export class Link implements Transport {
  /** The server that new connections reach. If undefined, they are refused. */
  route: Transport | undefined;
  /** The session of the latest handshake. */
  session = { id: 0n, password: Buffer.alloc(0), timeoutMs: 0 };
  /** Whether the server rejects `setWatches` with THROTTLED_OP. */
  throttlesWatches = false;
  /** The request of `applyLate()`. */
  late: { readonly sessionId: bigint; readonly operation: Operation } | undefined;
  /** Whether the client has retried a request endlessly, without yielding to the event loop. */
  hasBlockedEventLoop = false;
  onRequest: (request: Request) => void = () => {};
  readonly log: (format: () => string) => void;
  readonly connections = new Set<Connection>();

  constructor(route: Transport | undefined, log: (format: () => string) => void) {
    this.route = route;
    this.log = log;
  }

  async resolve(host: string): Promise<readonly string[]> {
    return [host];
  }

  connect(target: StreamTarget, events: StreamEvents): ByteStream {
    if (this.route !== undefined) return new Connection(this, this.route, target, events);
    const timer = setTimeout(() => events.close(new Error("connect ECONNREFUSED")), 1);
    return { queuedBytes: 0, write: () => {}, destroy: () => clearTimeout(timer) };
  }

  /** Fills the send buffer of each connection, after the requests that are being written. */
  fill(): void {
    for (const connection of this.connections) connection.fill();
  }

  drain(): void {
    for (const connection of this.connections) connection.drain();
  }

  /**
   * Sends a write on the current connection, and hides its response from the client.
   * @returns its zxid, or undefined if the server rejects it
   */
  async sendUnnoticed(operation: Operation): Promise<bigint | undefined> {
    const [connection] = this.connections;
    if (connection === undefined) throw new Error("no connection for the late write");
    const response = await connection.sendUnnoticed(operation);
    const isRejected =
      response.readInt32BE(12) !== 0 ||
      (operation.op === "multi" && MultiResults.read(new Reader(response.subarray(headerBytes)))[0]?.op === "error");
    this.log(() => `the late write ${isRejected ? "fails" : "succeeds"}`);
    return isRejected ? undefined : response.readBigInt64BE(4);
  }

  disconnect(): void {
    for (const connection of this.connections) connection.close(new Error("read ECONNRESET"));
  }
}

class Connection implements ByteStream {
  readonly #link: Link;
  readonly #events: StreamEvents;
  readonly #stream: ByteStream;
  readonly #requests = new FrameDecoder();
  /** By xid. A function that returns undefined drops the response. */
  readonly #rewrites = new Map<number, (response: Buffer) => Uint8Array | undefined>();
  /** The writes that wait in the send buffer, while it is full. */
  #buffered: Uint8Array[] | undefined;
  #attempts = { turn: 0, count: 0 };
  #onLateResponse: ((response: Buffer) => void) | undefined;
  #hasSentHandshake = false;
  #isWord = false;
  #hasSession = false;
  #isSending = true;
  #isReceiving = true;

  constructor(link: Link, server: Transport, target: StreamTarget, events: StreamEvents) {
    this.#link = link;
    this.#events = events;
    const responses = new FrameDecoder();
    this.#stream = server.connect(target, {
      open: () => events.open(),
      data: (chunk) => (this.#isWord ? events.data(chunk) : responses.push(chunk, (frame) => this.#receive(frame))),
      close: (cause) => this.#isReceiving && this.close(cause),
    });
    link.connections.add(this);
  }

  /** The client reads this at each attempt to send a request. No timer could end an endless loop, so this ends it. */
  get queuedBytes(): number {
    if (this.#attempts.turn !== currentTurn()) this.#attempts = { turn: currentTurn(), count: 0 };
    if (++this.#attempts.count > maxAttemptsPerTurn) this.#link.hasBlockedEventLoop = true;
    return this.#buffered === undefined || this.#link.hasBlockedEventLoop ? 0 : fullBufferBytes;
  }

  fill(): void {
    this.#buffered ??= [];
  }

  drain(): void {
    const buffered = this.#buffered ?? [];
    this.#buffered = undefined;
    for (const bytes of buffered) this.write(bytes);
  }

  write(bytes: Uint8Array): void {
    if (this.#buffered !== undefined) return void this.#buffered.push(bytes);
    // A client on a read-only server searches for another one with a four-letter word, which has no frames.
    this.#isWord ||= !this.#hasSentHandshake && bytes.length === 4;
    if (this.#isWord) return this.#stream.write(bytes);
    this.#requests.push(bytes, (frame) => {
      const sent = this.#intercept(frame);
      if (this.#isSending) this.#stream.write(sent);
    });
  }

  destroy(): void {
    this.#isReceiving = false;
    this.#link.connections.delete(this);
    this.#stream.destroy();
  }

  close(cause: Error): void {
    this.#link.log(() => "the connection closes");
    this.destroy();
    this.#events.close(cause);
  }

  sendUnnoticed(operation: Operation): Promise<Buffer> {
    this.#link.log(() => `the server applies ${describeOperation(operation)}`);
    this.#stream.write(encode(lateXid, operation));
    return new Promise((resolve) => (this.#onLateResponse = resolve));
  }

  #intercept(frame: Buffer): Uint8Array {
    let sent = framed(frame);
    const isHandshake = !this.#hasSentHandshake;
    this.#hasSentHandshake = true;
    const xid = frame.readInt32BE(0);
    const op = operationName(frame.readInt32BE(4));
    if (!isHandshake && xid === Xid.setWatches) return this.#interceptWatches(sent);
    if (isHandshake || xid < 0 || op === undefined || op === "closeSession") return sent;
    const operation = { op, ...operations[op].request.read(new Reader(frame.subarray(8))) } as Operation;
    if (isWrite(operation) || op === "sync") this.#sendLate();
    this.#link.log(() => `-> ${xid} ${describeOperation(operation)}`);
    const rewrite = (change: (response: Buffer) => Uint8Array | undefined): void =>
      void this.#rewrites.set(xid, change);
    this.#link.onRequest({
      operation,
      drop: () => {
        this.#isSending = false;
      },
      applyLate: () => {
        this.#isSending = false;
        this.#link.late = { sessionId: this.#link.session.id, operation };
      },
      dropResponse: () => rewrite(() => undefined),
      reject: (code) => {
        sent = encode(xid, harmlessRead);
        rewrite((response) => errorResponse(response, operation, code));
      },
      replaceResponse: (code) => rewrite((response) => errorResponse(response, operation, code)),
    });
    return sent;
  }

  #sendLate(): void {
    const { late, session } = this.#link;
    if (late?.sessionId !== session.id || !this.#isSending) return;
    this.#link.late = undefined;
    void this.sendUnnoticed(late.operation);
  }

  #interceptWatches(request: Buffer): Uint8Array {
    const { throttlesWatches, log } = this.#link;
    log(() => `-> setWatches${throttlesWatches ? " (throttled)" : ""}`);
    this.#rewrites.delete(Xid.setWatches);
    if (!throttlesWatches) return request;
    this.#rewrites.set(Xid.setWatches, (response) => errorHeader(response, ErrorCode.THROTTLED_OP));
    return encode(Xid.setWatches, harmlessRead);
  }

  #receive(frame: Buffer): void {
    if (!this.#isReceiving) return;
    if (this.#hasSession && frame.readInt32BE(0) === lateXid) return this.#onLateResponse?.(Buffer.from(frame));
    const rewrite = this.#hasSession ? this.#rewrites.get(frame.readInt32BE(0)) : undefined;
    const response = rewrite === undefined ? frame : rewrite(frame);
    if (response === undefined) {
      this.#isReceiving = false;
      this.#isSending = false;
      return;
    }
    const bytes = framed(response);
    if (!this.#hasSession) {
      const { sessionId, passwd, timeOut } = ConnectResponse.read(new Reader(frame));
      this.#hasSession = true;
      this.#link.session = { id: sessionId, password: Buffer.from(passwd ?? []), timeoutMs: timeOut };
      this.#link.log(() => `connected to session 0x${sessionId.toString(16)}`);
    } else if (frame.readInt32BE(0) >= Xid.notification) this.#link.log(() => describeResponse(bytes));
    this.#events.data(bytes);
  }
}

function framed(frame: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(4 + frame.length);
  bytes.writeInt32BE(frame.length);
  bytes.set(frame, 4);
  return bytes;
}

/** A response starts with its xid, a zxid and an error code. */
const headerBytes = 16;

function encode(xid: number, operation: Operation): Buffer {
  const writer = new Writer();
  writeRequest(writer, xid, operation);
  return writer.take();
}

function errorHeader(response: Buffer, code: number): Buffer {
  const header = Buffer.from(response.subarray(0, headerBytes));
  header.writeInt32BE(code, 12);
  return header;
}

function errorResponse(response: Buffer, operation: Operation, code: number): Uint8Array {
  if (code !== ErrorCode.NO_AUTH || !("operations" in operation)) return errorHeader(response, code);
  // The server checks permissions for each operation, and so reports them in the results.
  const results = operation.operations.map((_, index) => ({
    op: "error" as const,
    err: index === 0 || operation.op === "multiRead" ? code : ErrorCode.RUNTIME_INCONSISTENCY,
  }));
  const writer = new Writer();
  MultiResults.write(writer, results);
  return Buffer.concat([response.subarray(0, headerBytes), writer.take()]);
}

/** A recipe recovers from a lost read in the same way everywhere, but from a lost write by inspecting znodes. */
export function isWrite({ op }: Operation): boolean {
  return /^(create|delete|setData|multi$)/.test(op);
}

export function describeOperation(operation: { readonly op: string }): string {
  if ("operations" in operation) {
    return `${operation.op} [${(operation.operations as Operation[]).map(describeOperation).join(", ")}]`;
  }
  const path = "path" in operation ? ` ${String(operation.path)}` : "";
  return `${operation.op}${path}${"watch" in operation && operation.watch === true ? " (watch)" : ""}`;
}

function describeResponse(bytes: Buffer): string {
  const frame = bytes.subarray(4);
  const [xid, code] = [frame.readInt32BE(0), frame.readInt32BE(12)];
  if (xid !== Xid.notification) return `<- ${xid} ${code === 0 ? "ok" : errorName(code)}`;
  const { type, path } = WatcherEvent.read(new Reader(frame.subarray(headerBytes)));
  return `<- event ${type} ${path}`;
}
