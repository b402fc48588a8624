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
 * The most bytes that may wait for a server that does not read. Beyond it requests are refused at once; the heartbeat ends such a connection soon.
 */
const maxQueuedBytes = 64 * 1024 * 1024;

/** One connection to one server: it sends and receives frames, and matches answers to requests. */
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
  /** The zxid up to which the last connection reported changes: the answers to the handshake's own requests carry later ones. */
  #toldUpTo = 0n;
  #admit: (response: ConnectResponse) => Admission = () => "admitted";
  #xid = 0;
  /** The error codes of responses that arrived before their turn, by xid. */
  readonly #earlyErrors = new Map<number, number>();
  #heartbeat: Heartbeat | undefined;
  #rearming: Rearming | undefined;
  #hasReceived = false;
  #ended = false;
  lastReceivedAt: number = timers.performance.now();

  /** @throws on TLS options that can never work */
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

  /** A server does not count credentials as a sign of life of the session, so a ping goes with them. */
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
    this.#break(new Error(`no answer for ${Math.round(silentMs)} ms`));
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
        QuorateError.isQuorateError(error) ? error : new ProtocolError("undecodable bytes", { cause: error }),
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
    if (pending === undefined) throw new ProtocolError(`an answer with xid ${xid} that nobody asked for`);
    if (this.#concernsAll(errorCode, xid === Xid.ping ? "ping" : "setWatches")) {
      pending.reject(errorFromServer(errorCode));
    } else if (xid === Xid.auth) {
      this.#authAnswered(pending, errorCode);
    } else {
      this.#acknowledge(pending);
      if (xid === Xid.setWatches) this.#rearming?.answered(errorCode);
    }
  }

  /** Whether the error is about the session or the connection, whichever request it answers; then nothing more comes over this connection. */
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

  /** Nobody waits for the answer: the operating system takes so small a write before the stream is released. */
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
        throw new ProtocolError(`an answer with the unknown xid ${xid}`);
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
      throw new ProtocolError(`an answer with xid ${xid} where ${pending?.xid ?? "none"} was due`);
    }
    const { operation } = pending;
    // This reads before anything changes: if the reply cannot be parsed, the request stays among those without an answer.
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
   * Notes that an answer confirmed the session. Credentials and SASL do not count: the server answers them without touching the session
   * (ZooKeeperServer.processPacket).
   */
  #acknowledge({ batch }: Pending): void {
    if (batch.sentAt !== undefined) confirm(this.#ticket, batch.sentAt, this.lastReceivedAt);
  }
}

/** Whether the answer may change which watches the server holds. */
function isAboutWatches(operation: Operation): boolean {
  return "watch" in operation ? operation.watch : watchRequests.has(operation.op);
}

const watchRequests: ReadonlySet<OperationName> = new Set<OperationName>(["addWatch", "removeWatches", "multiRead"]);

const eagerErrors: ReadonlySet<number> = new Set([ErrorCode.NO_AUTH, ErrorCode.INVALID_ACL, ErrorCode.BAD_ARGUMENTS]);

/** The record of a frame of the driver's own, whose answer nobody waits for. */
function ownPending(xid: number, batch: Pending["batch"]): Pending {
  return { xid, operation: undefined, batch, resolve: ignore, reject: ignore };
}

function ignore(): void {}

const prefixBytes = 4;

/**
 * The most requests that may be without an answer; more wait here. An answer proves that the session lived when its request was sent, and the server
 * answers pings in turn. Behind thousands of requests that left at one moment, no answer would confirm the session in time. The servers do not take
 * up more at once either (zookeeper.globalOutstandingLimit).
 */
const maxUnderWay = 1000;
/** The most requests that leave in one write. */
const batchSize = 250;

/** Frames that wait for answers to earlier ones. */
interface Sealed {
  readonly batch: Batch;
  readonly bytes: Buffer;
}

/**
 * Collects frames and hands them to the stream in one write once the tick is over. By then the continuations of every reply decoded from one chunk
 * have run too, so that their requests share that write.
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
   * `performance.now()` of the last write. While frames wait for answers, it is the current moment: the next answer confirms the session and lets
   * them leave, and a ping would only wait behind them.
   */
  get lastSentAt(): number {
    return this.#sealed.length > 0 ? timers.performance.now() : this.#lastSentAt;
  }

  /** The batch that the next frame joins. */
  get batch(): Batch {
    return this.#batch;
  }

  /** Bytes that the operating system has not taken yet. */
  get queuedBytes(): number {
    return this.#writer.length + this.#sealedBytes + this.#stream.queuedBytes;
  }

  /** @throws TooLargeError, or EncodingError for a value that does not fit its type; nothing is sent then */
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

  /** Adds a frame of the driver's own. Such frames are small, or split before they come here. */
  addOwn(write: (writer: Writer) => void): void {
    this.#writer.frame(() => write(this.#writer));
    this.#schedule();
  }

  /** Call this for the answer to each request. */
  answered(): void {
    this.#underWay--;
    if (this.#sealed.length > 0) this.#send();
  }

  flush(): void {
    this.#scheduled = false;
    if (this.#writer.length > 0) this.#seal();
    this.#send();
  }

  /** Drops all frames that the stream did not get yet. */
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

export function tooLarge(operation: Operation, bytes: number, limit: number): TooLargeError {
  const { op } = operation;
  const message = `${op}: ${bytes} bytes are more than the ${limit} a server accepts (jute.maxbuffer)`;
  return new TooLargeError(message, { op, path: pathOf(operation) });
}

/** The requests of one write: they share the moment at which they left. */
export interface Batch {
  /** `performance.now()` of the write; undefined until then. */
  sentAt: number | undefined;
  /** The number of requests, without the driver's own frames. */
  requests: number;
}

/** A request that waits for its answer. */
export interface Pending {
  readonly xid: number;
  /** Undefined for the driver's own frames: pings, credentials, watches. */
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

/** A promise with its pending record. One executor serves every call, so that a request costs no closure of its own. */
function pendingPromise(
  xid: number,
  operation: Operation | undefined,
  batch: Batch,
): { readonly promise: Promise<never>; readonly pending: Pending } {
  const promise = new Promise<never>(keepSettlers);
  return { promise, pending: { xid, operation, batch, resolve: resolveOfNewest, reject: rejectOfNewest } };
}

/** A first-in, first-out queue that does not move its other items at each step. */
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

/** Goes back to 1 at the end of the range: 0 and the negative numbers have meanings of their own. */
export function nextXid(xid: number): number {
  return xid >= maxXid ? 1 : xid + 1;
}

export interface RearmingHooks {
  /** The current watches. */
  frames(): readonly RearmFrame[];
  send(frame: RearmFrame): void;
  /** Called if the server has all watches only now: persistent watches did not report earlier changes. */
  late(): void;
}

/**
 * Tells the server of watches after a reconnect. An overloaded server may refuse them (THROTTLED_OP). They are then sent again after a pause, as
 * another connection would only add to its load.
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
   * Takes the server's answer to one of the frames.
   *
   * @throws the refusal if the server will not take the watches: they would be dead silently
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
