import {
  AuthPacket,
  ConnectRequest,
  ConnectResponse,
  ErrorCode,
  FrameDecoder,
  type MultiReply,
  OpCode,
  type Operation,
  type OperationName,
  operations,
  ProtocolError,
  QuorateError,
  Reader,
  WatcherEvent,
  Writer,
  Xid,
} from "@quorate/protocol";
import type { Credential } from "../driver/driver.ts";
import { TooLargeError } from "../errors/client-errors.ts";
import { AuthFailedError, errorFromServer } from "../errors/server-errors.ts";
import { now } from "../time/clock.ts";
import { timers } from "../time/timers.ts";
import type { ByteStream } from "../transport/transport.ts";
import {
  congested,
  hungUpEarly,
  isCredentialRefused,
  replyHeaderBytes,
  sessionMoved,
  sessionRefused,
  speaksTls,
  tlsAlert,
  verdictIn,
} from "./connection-errors.ts";
import { type Heart, Heartbeat } from "./heartbeat.ts";
import { multiFailure, pathOf, type Refusal } from "./refusals.ts";
import { saslRefused } from "./sasl/conversation.ts";
import type { Admission, ConnectionEvents, ConnectionOptions, SessionConnection } from "./session-connection.ts";
import { confirm, type Ticket } from "./ticket.ts";
import type { RearmFrame, WatchBook } from "./watch-book.ts";

/**
 * The maximum number of bytes buffered for a server that is not reading. Further requests are rejected immediately, and
 * the heartbeat soon closes the connection.
 */
const maxQueuedBytes = 64 * 1024 * 1024;

/** One connection to one server. Sends and receives frames, and matches responses to requests. */
export class Connection implements SessionConnection, Heart {
  readonly #stream: ByteStream;
  readonly #outbox: Outbox;
  readonly #decoder = new FrameDecoder();
  readonly #ticket: Ticket;
  readonly #watches: WatchBook;
  readonly #events: ConnectionEvents;
  readonly #requests = new PendingQueue();
  readonly #pings = new PendingQueue();
  readonly #auths = new PendingQueue();
  readonly #rearms = new PendingQueue();
  readonly #onFrame = (frame: Buffer): void => this.#receive(frame);
  #handshake: Pending | undefined;
  /**
   * The last zxid seen on the previous connection. Watches are rearmed from here, because the handshake's responses
   * carry later zxids.
   */
  #toldUpTo = 0n;
  #admit: (response: ConnectResponse) => Admission = () => "admitted";
  #xid = 0;
  /** The error codes of responses that arrived out of order, by xid. */
  readonly #earlyErrors = new Map<number, number>();
  #heartbeat: Heartbeat | undefined;
  #rearming: Rearming | undefined;
  #hasReceived = false;
  #ended = false;
  lastReceivedAt: number = timers.performance.now();

  /** @throws if the TLS options are invalid */
  constructor(options: ConnectionOptions, events: ConnectionEvents) {
    this.#ticket = options.ticket;
    this.#watches = options.watches;
    this.#events = events;
    this.#stream = options.transport.connect(options.target, {
      open: () => events.open(),
      data: (chunk) => this.#data(chunk),
      close: (cause) => this.#break(this.#handshake === undefined ? cause : hungUpEarly(cause)),
    });
    this.#outbox = new Outbox(this.#stream, options.maxRequestBytes);
  }

  get localAddress(): string | undefined {
    return this.#stream.localAddress;
  }

  get lastSentAt(): number {
    return this.#outbox.lastSentAt;
  }

  get unansweredSince(): number | undefined {
    let oldest: number | undefined;
    for (const queue of [this.#requests, this.#pings, this.#auths, this.#rearms]) {
      const sentAt = queue.first?.batch.sentAt;
      if (sentAt !== undefined && (oldest === undefined || sentAt < oldest)) oldest = sentAt;
    }
    return oldest;
  }

  openSession(request: ConnectRequest, admit: (response: ConnectResponse) => Admission): Promise<ConnectResponse> {
    this.#admit = admit;
    this.#toldUpTo = request.lastZxidSeen;
    const { promise, pending } = pendingPromise(0, undefined, this.#outbox.batch);
    this.#handshake = pending;
    this.#outbox.addOwn((writer) => ConnectRequest.write(writer, request));
    this.#outbox.flush();
    return promise;
  }

  request(operation: Operation): Promise<never> {
    if (this.#outbox.queuedBytes > maxQueuedBytes) return Promise.reject(congested(operation));
    const xid = nextXid(this.#xid);
    const { batch } = this.#outbox;
    try {
      this.#outbox.add(xid, operation);
    } catch (error) {
      return Promise.reject(error);
    }
    this.#xid = xid;
    const { promise, pending } = pendingPromise(xid, operation, batch);
    this.#requests.push(pending);
    return promise;
  }

  /** An auth packet does not reset the session's timeout on the server, so a ping is sent with it. */
  authenticate({ scheme, credential }: Credential): Promise<void> {
    const { promise, pending } = pendingPromise(Xid.auth, undefined, this.#outbox.batch);
    this.#sendOwn(this.#auths, pending, OpCode.auth, (writer) =>
      AuthPacket.write(writer, { type: 0, scheme, auth: credential }),
    );
    if (this.#heartbeat !== undefined) this.ping();
    return promise;
  }

  rearm(late: () => void): void {
    this.#rearming = new Rearming({
      frames: () => this.#watches.frames(this.#toldUpTo, this.#outbox.maxRequestBytes),
      send: (frame) => this.#rearm(frame),
      late,
    });
  }

  #rearm(frame: RearmFrame): void {
    const pending = ownPending(Xid.setWatches, this.#outbox.batch);
    this.#sendOwn(this.#rearms, pending, frame.type, (writer) => frame.write(writer));
  }

  ping(): void {
    this.#sendOwn(this.#pings, ownPending(Xid.ping, this.#outbox.batch), OpCode.ping, ignore);
    this.#outbox.flush();
  }

  startHeartbeat(sessionTimeoutMs: number, withinMs: number): void {
    this.#heartbeat = new Heartbeat(this, sessionTimeoutMs, withinMs);
  }

  dead(silentMs: number): void {
    this.#break(new Error(`no response for ${Math.round(silentMs)} ms`));
  }

  end(failure: Refusal): void {
    this.#stop();
    this.#handshake?.reject(failure(undefined, "unknown"));
    this.#handshake = undefined;
    for (const queue of [this.#auths, this.#requests]) {
      for (let pending = queue.shift(); pending !== undefined; pending = queue.shift()) {
        pending.reject(failure(pending.operation, pending.batch.sentAt === undefined ? "not-applied" : "unknown"));
      }
    }
  }

  #sendOwn(queue: PendingQueue, pending: Pending, type: number, write: Parameters<Outbox["addOwn"]>[0]): void {
    this.#outbox.addOwn((writer) => {
      writer.int(pending.xid);
      writer.int(type);
      write(writer);
    });
    queue.push(pending);
  }

  #stop(): void {
    this.#ended = true;
    this.#heartbeat?.stop();
    this.#rearming?.stop();
    this.#outbox.close();
    this.#stream.destroy();
  }

  #break(cause: Error): void {
    if (this.#ended) return;
    this.#stop();
    this.#handshake?.reject(cause);
    this.#handshake = undefined;
    this.#events.broken(cause);
  }

  #data(chunk: Uint8Array): void {
    this.lastReceivedAt = timers.performance.now();
    try {
      if (!this.#hasReceived && chunk[0] === tlsAlert) throw speaksTls();
      this.#hasReceived = true;
      this.#decoder.push(chunk, this.#onFrame);
    } catch (error) {
      this.#break(
        QuorateError.isQuorateError(error) ? error : new ProtocolError("cannot decode the server's response", { cause: error }),
      );
    }
  }

  #receive(frame: Buffer): void {
    if (this.#ended) return;
    const reader = new Reader(frame);
    if (this.#handshake !== undefined) return this.#sessionOpened(reader, this.#handshake);
    const xid = reader.int();
    const zxid = reader.long();
    const errorCode = reader.int();
    if (xid > 0) return this.#respondedInAnyOrder(xid, zxid, errorCode, reader);
    if (xid === Xid.notification) return this.#events.watch(WatcherEvent.read(reader), zxid);
    const pending = this.#ownQueue(xid).shift();
    if (pending === undefined) throw new ProtocolError(`received a response with xid ${xid}, but no such request is pending`);
    if (this.#concernsAll(errorCode, xid === Xid.ping ? "ping" : "setWatches")) {
      pending.reject(errorFromServer(errorCode));
    } else if (xid === Xid.auth) {
      this.#authAnswered(pending, errorCode);
    } else {
      this.#acknowledge(pending);
      if (xid === Xid.setWatches) this.#rearming?.answered(errorCode);
    }
  }

  /**
   * Handles an error that affects the whole session or connection, whichever request it belongs to. Returns true if it
   * was one; nothing more arrives on this connection then.
   */
  #concernsAll(errorCode: number, op: string): boolean {
    if (errorCode === 0) return false;
    const verdict = verdictIn(errorCode);
    if (verdict !== undefined) this.#events.verdict(verdict);
    else if (errorCode === ErrorCode.SESSION_MOVED) this.#break(errorFromServer(errorCode, { op }));
    else return false;
    return true;
  }

  #sessionOpened(reader: Reader, pending: Pending): void {
    if (reader.remaining === replyHeaderBytes) throw sessionRefused(reader);
    const response = ConnectResponse.read(reader);
    const admission = this.#admit(response);
    if (admission === "replaced") this.#endUnused();
    if (admission !== "admitted") return this.#events.verdict({ kind: "expired" });
    this.#handshake = undefined;
    this.#ticket.acknowledgedAt = pending.batch.sentAt;
    pending.resolve(response as never);
  }

  /** Does not wait for the response. The operating system accepts such a small write before the stream is destroyed. */
  #endUnused(): void {
    this.#outbox.add(1, { op: "closeSession" });
    this.#outbox.flush();
  }

  #ownQueue(xid: number): PendingQueue {
    switch (xid) {
      case Xid.ping:
        return this.#pings;
      case Xid.auth:
        return this.#auths;
      case Xid.setWatches:
        return this.#rearms;
      default:
        throw new ProtocolError(`received a response with unknown xid ${xid}`);
    }
  }

  /** With `enableEagerACLCheck`, a server rejects a forbidden write before it responds to earlier requests. Calls still settle in order. */
  #respondedInAnyOrder(xid: number, zxid: bigint, errorCode: number, reader: Reader): void {
    if (eagerErrors.has(errorCode) && this.#requests.first?.xid !== xid && this.#requests.has(xid)) {
      this.#earlyErrors.set(xid, errorCode);
      return;
    }
    this.#replied(xid, zxid, errorCode, reader);
    while (this.#earlyErrors.size > 0) {
      const next = this.#requests.first?.xid ?? 0;
      const earlyError = this.#earlyErrors.get(next);
      if (earlyError === undefined) return;
      this.#earlyErrors.delete(next);
      this.#replied(next, zxid, earlyError, reader);
    }
  }

  #replied(xid: number, zxid: bigint, errorCode: number, reader: Reader): void {
    const pending = this.#requests.first;
    if (pending?.operation === undefined || pending.xid !== xid) {
      throw new ProtocolError(`received a response with xid ${xid}, expected ${pending?.xid ?? "none"}`);
    }
    const { operation } = pending;
    // Decode before changing any state: if the reply cannot be parsed, the request stays pending.
    const reply = errorCode === 0 ? operations[operation.op].reply.read(reader) : undefined;
    this.#requests.shift();
    this.#outbox.answered();
    if (operation.op !== "sasl") this.#acknowledge(pending);
    if (zxid > this.#ticket.lastZxid) this.#ticket.lastZxid = zxid;
    if (isAboutWatches(operation)) this.#watches.answered(operation, errorCode, reply);
    if (reply === undefined) return this.#refused(pending, operation, errorCode);
    if (operation.op === "create" || operation.op === "multi") Object.assign(reply, { zxid });
    const failure = operation.op === "multi" ? multiFailure(operation, reply as MultiReply) : undefined;
    if (failure === undefined) pending.resolve(reply as never);
    else pending.reject(failure);
  }

  #refused(pending: Pending, operation: Operation, errorCode: number): void {
    if (operation.op === "sasl" && isCredentialRefused(errorCode)) {
      return this.#authRefused(pending, saslRefused(operation));
    }
    const error = errorFromServer(errorCode, { op: operation.op, path: pathOf(operation) });
    pending.reject(errorCode === ErrorCode.SESSION_MOVED ? sessionMoved(operation, error) : error);
    this.#concernsAll(errorCode, operation.op);
  }

  #authAnswered(pending: Pending, errorCode: number): void {
    if (errorCode === 0) return pending.resolve(undefined as never);
    const error = errorFromServer(errorCode, { op: "addAuth" });
    if (isCredentialRefused(errorCode))
      return this.#authRefused(pending, new AuthFailedError(errorCode, { op: "addAuth" }));
    pending.reject(error);
    this.#break(error);
  }

  #authRefused(pending: Pending, cause: AuthFailedError): void {
    pending.reject(cause);
    this.#events.verdict({ kind: "auth-failed", cause });
  }

  /**
   * Records that a response confirmed the session. Auth and SASL responses do not count, because the server sends them
   * without touching the session (ZooKeeperServer.processPacket).
   */
  #acknowledge({ batch }: Pending): void {
    if (batch.sentAt !== undefined) confirm(this.#ticket, batch.sentAt, this.lastReceivedAt);
  }
}

/** Whether the response may change the set of watches on the server. */
function isAboutWatches(operation: Operation): boolean {
  return "watch" in operation ? operation.watch : watchRequests.has(operation.op);
}

const watchRequests: ReadonlySet<OperationName> = new Set<OperationName>(["addWatch", "removeWatches", "multiRead"]);

const eagerErrors: ReadonlySet<number> = new Set([ErrorCode.NO_AUTH, ErrorCode.INVALID_ACL, ErrorCode.BAD_ARGUMENTS]);

/** The pending record of a control frame (a ping or setWatches), whose response no caller waits for. */
function ownPending(xid: number, batch: Pending["batch"]): Pending {
  return { xid, operation: undefined, batch, resolve: ignore, reject: ignore };
}

function ignore(): void {}

const prefixBytes = 4;

/**
 * The maximum number of requests in flight; further ones wait in the outbox. A response only proves that the session
 * was alive when its request was sent, and the server responds to pings in order. After a burst of thousands of
 * requests, no response would confirm the session in time. The server does not process more concurrently either
 * (zookeeper.globalOutstandingLimit).
 */
const maxUnderWay = 1000;
/** The maximum number of requests in one write. */
const batchSize = 250;

/** A complete batch that is waiting for room in the in-flight window. */
interface Sealed {
  readonly batch: Batch;
  readonly bytes: Buffer;
}

/**
 * Collects frames and writes them to the stream together at the end of the tick. By then the continuations of all
 * replies decoded from one chunk have run, so their requests share the write.
 */
export class Outbox {
  readonly #stream: ByteStream;
  readonly maxRequestBytes: number;
  readonly #writer = new Writer();
  readonly #flushAtTickEnd = (): void => this.flush();
  #batch: Batch = emptyBatch();
  readonly #sealed: Sealed[] = [];
  #sealedBytes = 0;
  #underWay = 0;
  #scheduled = false;
  #closed = false;
  #lastSentAt = timers.performance.now();

  constructor(stream: ByteStream, maxRequestBytes: number) {
    this.#stream = stream;
    this.maxRequestBytes = maxRequestBytes;
  }

  /**
   * `performance.now()` of the last write, or the current time while batches are held back. No ping is needed then: it
   * would only queue up after them, and the next response confirms the session anyway.
   */
  get lastSentAt(): number {
    return this.#sealed.length > 0 ? timers.performance.now() : this.#lastSentAt;
  }

  /** The batch that the next frame joins. */
  get batch(): Batch {
    return this.#batch;
  }

  /** Bytes that the operating system has not accepted yet. */
  get queuedBytes(): number {
    return this.#writer.length + this.#sealedBytes + this.#stream.queuedBytes;
  }

  /** @throws TooLargeError, or EncodingError if a value is invalid for its type; nothing is sent in either case */
  add(xid: number, operation: Operation): void {
    const writer = this.#writer;
    const { type, request } = operations[operation.op];
    const start = writer.length + prefixBytes;
    writer.frame(() => {
      writer.int(xid);
      writer.int(type);
      request.write(writer, operation as never);
      const bytes = writer.length - start;
      if (bytes > this.maxRequestBytes) throw tooLarge(operation, bytes, this.maxRequestBytes);
    });
    if (++this.#batch.requests === batchSize) this.#seal();
    this.#schedule();
  }

  /** Adds a control frame, without a size check: control frames are small, or already split by the caller. */
  addOwn(write: (writer: Writer) => void): void {
    this.#writer.frame(() => write(this.#writer));
    this.#schedule();
  }

  /** Call once for the response to each request. */
  answered(): void {
    this.#underWay--;
    if (this.#sealed.length > 0) this.#send();
  }

  flush(): void {
    this.#scheduled = false;
    if (this.#writer.length > 0) this.#seal();
    this.#send();
  }

  /** Drops all frames that have not been written yet. */
  close(): void {
    this.#closed = true;
  }

  #seal(): void {
    const sealed = { batch: this.#batch, bytes: this.#writer.take() };
    this.#sealed.push(sealed);
    this.#sealedBytes += sealed.bytes.length;
    this.#batch = emptyBatch();
  }

  #send(): void {
    for (let sealed = this.#sealed[0]; sealed !== undefined; sealed = this.#sealed[0]) {
      if (this.#underWay + sealed.batch.requests > maxUnderWay) return;
      this.#sealed.shift();
      this.#underWay += sealed.batch.requests;
      this.#sealedBytes -= sealed.bytes.length;
      this.#write(sealed);
    }
  }

  #write({ batch, bytes }: Sealed): void {
    if (this.#closed) return;
    this.#lastSentAt = now();
    batch.sentAt = this.#lastSentAt;
    this.#stream.write(bytes);
  }

  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    timers.nextTick(this.#flushAtTickEnd);
  }
}

function emptyBatch(): Batch {
  return { sentAt: undefined, requests: 0 };
}

/** The error for a request that exceeds the server's size limit. */
export function tooLarge(operation: Operation, bytes: number, limit: number): TooLargeError {
  const { op } = operation;
  const message = `${op}: the request has ${bytes} bytes, but the server accepts at most ${limit} (jute.maxbuffer)`;
  return new TooLargeError(message, { op, path: pathOf(operation) });
}

/** The requests of one write, which share a send time. */
export interface Batch {
  /** `performance.now()` of the write; undefined until then. */
  sentAt: number | undefined;
  /** The number of requests, excluding control frames. */
  requests: number;
}

/** A request that is waiting for its response. */
export interface Pending {
  readonly xid: number;
  /** Undefined for control frames: pings, auth packets and setWatches. */
  readonly operation: Operation | undefined;
  readonly batch: Batch;
  resolve(value: never): void;
  reject(error: Error): void;
}

let resolveOfNewest: (value: never) => void;
let rejectOfNewest: (error: Error) => void;

function keepSettlers(resolve: (value: never) => void, reject: (error: Error) => void): void {
  resolveOfNewest = resolve;
  rejectOfNewest = reject;
}

/**
 * Creates a promise and its pending record. All calls share one executor function, so a request allocates no closure.
 */
function pendingPromise(
  xid: number,
  operation: Operation | undefined,
  batch: Batch,
): { readonly promise: Promise<never>; readonly pending: Pending } {
  const promise = new Promise<never>(keepSettlers);
  return { promise, pending: { xid, operation, batch, resolve: resolveOfNewest, reject: rejectOfNewest } };
}

/** A FIFO queue whose `shift()` takes amortized constant time. */
export class PendingQueue {
  #items: (Pending | undefined)[] = [];
  #head = 0;

  get length(): number {
    return this.#items.length - this.#head;
  }

  get first(): Pending | undefined {
    return this.#items[this.#head];
  }

  has(xid: number): boolean {
    return this.#items.findLastIndex((pending) => pending?.xid === xid) !== -1;
  }

  push(pending: Pending): void {
    this.#items.push(pending);
  }

  shift(): Pending | undefined {
    const pending = this.#items[this.#head];
    if (pending === undefined) return undefined;
    this.#items[this.#head++] = undefined;
    if (this.#head === this.#items.length) {
      this.#items = [];
      this.#head = 0;
    } else if (this.#head >= 1024 && this.#head * 2 >= this.#items.length) {
      this.#items = this.#items.slice(this.#head);
      this.#head = 0;
    }
    return pending;
  }
}

const maxXid = 0x7fff_ffff;

/** Wraps around to 1, because 0 and the negative xids are reserved. */
export function nextXid(xid: number): number {
  return xid >= maxXid ? 1 : xid + 1;
}

export interface RearmingHooks {
  /** Returns the frames for the current watches. */
  frames(): readonly RearmFrame[];
  send(frame: RearmFrame): void;
  /** Called if rearming succeeded only after a retry. Persistent watches have missed the changes in between. */
  late(): void;
}

/**
 * Registers the session's watches with the server after a reconnect. If an overloaded server rejects them
 * (THROTTLED_OP), they are sent again after a delay, because reconnecting would only add to its load.
 */
export class Rearming {
  readonly #hooks: RearmingHooks;
  #unanswered = 0;
  #isIncomplete = false;
  #isLate = false;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(hooks: RearmingHooks) {
    this.#hooks = hooks;
    this.#send();
  }

  /**
   * Handles the server's response to one of the frames.
   *
   * @throws the server's error if it rejects the watches permanently; otherwise they would silently never fire
   */
  answered(errorCode: number): void {
    this.#unanswered--;
    if (errorCode === ErrorCode.THROTTLED_OP) this.#isIncomplete = true;
    else if (errorCode !== 0) throw errorFromServer(errorCode, { op: "setWatches" });
    if (this.#unanswered > 0) return;
    if (this.#isIncomplete) this.#timer = timers.setTimeout(() => this.#again(), pauseMs);
    else if (this.#isLate) this.#hooks.late();
  }

  stop(): void {
    timers.clearTimeout(this.#timer);
  }

  #again(): void {
    this.#isLate = true;
    this.#isIncomplete = false;
    this.#send();
  }

  #send(): void {
    const frames = this.#hooks.frames();
    this.#unanswered = frames.length;
    for (const frame of frames) this.#hooks.send(frame);
  }
}

const pauseMs = 250;
