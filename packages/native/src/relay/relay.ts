import type { Credential } from "@quorate/core";
import {
  type ConnectionOptions,
  confirm,
  hungUpEarly,
  now,
  type RearmFrame,
  speaksTls,
  timers,
  tlsAlert,
} from "@quorate/core/driver";
import {
  AuthPacket,
  ConnectRequest,
  ConnectResponse,
  FrameDecoder,
  OpCode,
  ProtocolError,
  QuorateError,
  Reader,
  Writer,
  Xid,
} from "@quorate/protocol";
import type { Call } from "./call.ts";
import { type Door, Loopback } from "./loopback.ts";
import { type Arrival, Traffic } from "./traffic.ts";

export interface RelayEvents {
  /** The server's stream is open. */
  open(): void;
  /** Gets each frame of the server before the C client sees it. An error thrown here breaks the relay. */
  arrived(arrival: Exclude<Arrival, { kind: "closed" }>): void;
  /** Either side is gone, or one has sent something that the other must not see. The relay passes nothing on any more. */
  broken(cause: Error): void;
}

export interface RelayHandshake {
  /** The C client can connect to this door now. */
  listening(door: Door): void;
  /** Judges the server's answer before the C client sees it; false keeps it from the C client. An error thrown here breaks the relay. */
  admit(response: ConnectResponse): boolean;
}

/**
 * Stands between the C client and the server, on a port of this machine. The C client's own connection is of little use: it blocks the
 * process while it looks names up and while it closes, tries again when it likes, and trusts everything it reads. The relay opens, watches
 * and cuts its connection itself.
 */
export class Relay {
  readonly #events: RelayEvents;
  readonly #ticket: ConnectionOptions["ticket"];
  readonly #server: ReturnType<ConnectionOptions["transport"]["connect"]>;
  readonly #fromServer = new FrameDecoder();
  readonly #fromClient = new FrameDecoder();
  readonly #traffic = new Traffic();
  #client: Loopback | undefined;
  #handshake: "none" | "asked" | "answered" = "none";
  #handshakeSentAt = 0;
  #admit: RelayHandshake["admit"] = () => false;
  #onClosed: (() => void) | undefined;
  #nudge: ReturnType<typeof setTimeout> | undefined;
  #hasReceived = false;
  #destroyed = false;
  lastSentAt: number = timers.performance.now();
  lastReceivedAt: number = timers.performance.now();

  /** @throws on options of the transport that can never work */
  constructor({ transport, target, ticket }: ConnectionOptions, events: RelayEvents) {
    this.#events = events;
    this.#ticket = ticket;
    this.#server = transport.connect(target, {
      open: () => events.open(),
      data: (chunk) => {
        this.lastReceivedAt = timers.performance.now();
        this.#guarded(() => this.#heard(chunk));
      },
      close: (cause) => events.broken(this.#handshake === "asked" ? hungUpEarly(cause) : cause),
    });
  }

  get unansweredSince(): number | undefined {
    return this.#traffic.unansweredSince;
  }

  /** This machine's address towards the server. */
  get localAddress(): string | undefined {
    return this.#server.localAddress;
  }

  /** Bytes the server has not taken yet. */
  get queuedBytes(): number {
    return this.#server.queuedBytes;
  }

  /** Bytes of answers and watch events that the C client has not taken yet. */
  get heldBytes(): number {
    return this.#client?.queuedBytes ?? 0;
  }

  /**
   * Opens the session once the C client has come. The relay does not pass on the C client's own request: it names neither the session to
   * resume nor the newest zxid that this session has seen, and a server that is behind must not serve the session.
   */
  listen(request: ConnectRequest, { listening, admit }: RelayHandshake): void {
    this.#admit = admit;
    this.#client = new Loopback(
      {
        open: () => this.#guarded(() => this.#shakeHands(request)),
        data: (chunk) => this.#guarded(() => this.#fromClient.push(chunk, (frame) => this.#toServer(frame))),
        close: (cause) => this.#events.broken(cause),
      },
      listening,
    );
  }

  /** Notes a request that the C client is about to get. */
  expect(call: Call): void {
    this.#traffic.expect(call);
    this.#nudge ??= timers.setTimeout(() => this.#nudged(), nudgeEveryMs).unref();
  }

  forget(call: Call): void {
    this.#traffic.forget(call);
  }

  ping(): void {
    this.#send(Xid.ping, OpCode.ping);
  }

  /**
   * `arrived` reports the answer. The C client's own way takes text only, and closes the C client from within when the server refuses a
   * credential.
   */
  authenticate({ scheme, credential }: Credential): void {
    this.#send(Xid.auth, OpCode.auth, (writer) => AuthPacket.write(writer, { type: 0, scheme, auth: credential }));
  }

  /** Tells the server of watches. The C client's own way puts them into one frame, however large, and covers only watches that it left itself. */
  rearm(frame: RearmFrame): void {
    this.#send(Xid.setWatches, frame.type, (writer) => frame.write(writer));
  }

  /**
   * Ends the session at the server, after all requests that the C client has been given. The C client's own way would block.
   *
   * @param done called when the server has answered
   */
  closeSession(done: () => void): void {
    this.#onClosed = done;
    if (!this.#traffic.isBehind) this.#send(closeXid, OpCode.closeSession);
  }

  destroy(): void {
    this.#destroyed = true;
    timers.clearTimeout(this.#nudge);
    this.#server.destroy();
    this.#client?.destroy();
  }

  #guarded(work: () => void): void {
    if (this.#destroyed) return;
    try {
      work();
    } catch (error) {
      if (this.#destroyed) return;
      const isOurs = QuorateError.isQuorateError(error);
      this.#events.broken(isOurs ? error : new ProtocolError("undecodable bytes", { cause: error }));
    }
  }

  #shakeHands(request: ConnectRequest): void {
    this.#handshake = "asked";
    this.lastSentAt = now();
    this.#handshakeSentAt = this.lastSentAt;
    const writer = new Writer();
    writer.frame(() => ConnectRequest.write(writer, request));
    this.#server.write(writer.take());
  }

  #heard(chunk: Uint8Array): void {
    if (!this.#hasReceived && chunk[0] === tlsAlert) throw speaksTls();
    this.#hasReceived = true;
    this.#fromServer.push(chunk, (frame) => this.#toClient(frame));
  }

  #toServer(frame: Buffer): void {
    if (this.#destroyed) return;
    this.lastSentAt = now();
    this.#traffic.sent(frame, this.lastSentAt);
    this.#server.write(withPrefix(frame));
    if (this.#onClosed !== undefined && !this.#traffic.isBehind) this.closeSession(this.#onClosed);
  }

  #toClient(frame: Buffer): void {
    if (this.#destroyed) return;
    if (this.#handshake !== "answered") return this.#answerHandshake(frame);
    const arrival = this.#traffic.received(frame);
    if ("sentAt" in arrival) confirm(this.#ticket, arrival.sentAt, this.lastReceivedAt);
    const { lastZxid } = this.#traffic;
    if (lastZxid > this.#ticket.lastZxid) this.#ticket.lastZxid = lastZxid;
    if (arrival.kind === "closed") return this.#onClosed?.();
    if (arrival.kind === "answer" || arrival.kind === "watch") this.#client?.write(withPrefix(frame));
    this.#events.arrived(arrival);
  }

  #answerHandshake(frame: Buffer): void {
    if (this.#handshake === "none") throw new ProtocolError("an answer before the handshake");
    if (!this.#admit(ConnectResponse.read(new Reader(frame)))) return;
    this.#handshake = "answered";
    this.#ticket.acknowledgedAt = this.#handshakeSentAt;
    // The C client takes this number for the session's timeout. After a blocked event loop it would give up a session that still lives.
    frame.writeInt32BE(neverMs, timeoutAt);
    this.#client?.write(withPrefix(frame));
  }

  /** Sends a frame of the relay's own. */
  #send(xid: number, type: number, body: (writer: Writer) => void = () => {}): void {
    const writer = new Writer();
    writer.frame(() => {
      writer.int(xid);
      writer.int(type);
      body(writer);
    });
    const bytes = writer.take();
    this.lastSentAt = now();
    this.#traffic.sent(bytes.subarray(prefixBytes), this.lastSentAt);
    this.#server.write(bytes);
  }

  /**
   * Wakes the C client. It sends data that did not fit into the socket at once only when something wakes it, at the latest after a third of
   * the timeout that it believes in. An answer to a ping wakes it, even if it sent no ping.
   */
  #nudged(): void {
    this.#nudge = undefined;
    if (!this.#traffic.isBehind || this.#destroyed) return;
    this.#client?.write(pong);
    this.#nudge = timers.setTimeout(() => this.#nudged(), nudgeEveryMs).unref();
  }
}

const nudgeEveryMs = 5;
/** The C client never uses this xid: its own count up from the time of day. */
const closeXid = 1;
/** Position in the server's answer to the handshake: after the protocol's version. */
const timeoutAt = 4;
/** A day. The C client doubles it, as an int32. */
const neverMs = 86_400_000;
const prefixBytes = 4;

function withPrefix(frame: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(prefixBytes + frame.length);
  bytes.writeInt32BE(frame.length, 0);
  frame.copy(bytes, prefixBytes);
  return bytes;
}

const pong: Buffer = (() => {
  const frame = Buffer.alloc(16);
  frame.writeInt32BE(Xid.ping, 0);
  return withPrefix(frame);
})();
