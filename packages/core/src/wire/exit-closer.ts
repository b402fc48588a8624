import {
  AuthPacket,
  ConnectRequest,
  ConnectResponse,
  FrameDecoder,
  OpCode,
  type Operation,
  type OperationName,
  operations,
  Reader,
  type Reply,
  Writer,
  writeRequest,
  Xid,
} from "@quorate/protocol";
import type { Credential, DriverOptions, ServerAddress } from "../driver/driver.ts";
import { errorFromServer } from "../errors/server-errors.ts";
import { realTimers } from "../time/timers.ts";
import { exitStreamsOf } from "../transport/net-transport.ts";
import type { ExitStreams, PolledStream, StreamTarget, Transport } from "../transport/transport.ts";
import { saslSteps } from "./sasl/conversation.ts";
import type { SessionConnection } from "./session-connection.ts";
import type { SessionState } from "./session-state.ts";

/** Synchronous code that yields whenever it has to wait. */
type Polling<Result = void> = Generator<void, Result, void>;

/** How long the session's own connection has to close the session, before new connections are tried. */
const ownConnectionMs = 150;
/** How long a new connection has before the next address is tried as well. */
const staggerMs = 100;

/**
 * Closes a session while the process exits, when no event loop runs. A server drops the requests of a connection that
 * has closed, so writing closeSession is not enough: the process must wait for the result.
 *
 * The session's own connection is tried first. It may be broken, or blocked by an unfinished write, and its responses
 * cannot be decrypted without the event loop. So the session is then resumed on a new connection, which either closes
 * it or confirms that it has ended.
 */
export class ExitCloser {
  readonly #transport: Transport;
  readonly #streams: ExitStreams | undefined;
  readonly #options: DriverOptions;
  /** Resolved ahead of the exit, because Node.js does not exit while a DNS lookup is running. */
  #addresses = new Map<string, readonly string[]>();
  /** Releases the transport's resources. Call it once. */
  readonly release: (() => void) | undefined;

  constructor(transport: Transport, options: DriverOptions) {
    this.#transport = transport;
    this.#options = options;
    this.#streams = exitStreamsOf(transport);
    this.release = this.#streams?.prepare(options.logger);
  }

  /** Looks up the servers in the background. A host whose lookup fails keeps its previous addresses. */
  resolve(servers: readonly ServerAddress[]): void {
    if (this.#streams === undefined) return;
    this.#addresses = new Map(servers.map(({ host }) => [host, this.#addresses.get(host) ?? []]));
    for (const host of this.#addresses.keys()) {
      this.#transport.resolve(host).then(
        (addresses) => this.#addresses.has(host) && this.#addresses.set(host, addresses),
        () => {},
      );
    }
  }

  /** Warns unless a server confirms that the session has ended, also if the caller gives up with `return()`. */
  *close(
    session: SessionState,
    connection: SessionConnection | undefined,
    servers: readonly ServerAddress[],
    credentials: readonly Credential[],
  ): Polling {
    let isConfirmed = false;
    let error: unknown = new Error("no server responded in time");
    try {
      const isKeeper = session.keeper !== undefined;
      const isClosed = connection?.closeAtExit?.();
      // Keeper cannot resume a session, and a SASL mechanism such as Kerberos needs the event loop.
      const isOnlyWay = isKeeper || this.#options.saslMechanism !== undefined;
      const until = isOnlyWay ? Number.POSITIVE_INFINITY : realTimers.performance.now() + ownConnectionMs;
      while (isClosed?.() === false && realTimers.performance.now() < until) yield;
      const streams = this.#streams;
      if (streams === undefined || isKeeper || !session.resumable) {
        // A session that has no id yet, or one from a read-only server, holds nothing.
        isConfirmed = isClosed?.() === true || !(isKeeper || session.resumable);
        error = new Error("the session cannot be resumed on a new connection");
        return;
      }
      const { tls } = this.#options;
      const targets = servers.flatMap(({ host, port }) =>
        (this.#addresses.get(host) ?? []).map((address): StreamTarget => ({ host, address, port, tls })),
      );
      if (targets.length === 0) error = new Error("no server's address is known");
      isConfirmed = yield* firstSuccess(
        targets.map((target) => this.#resumeAndClose(() => streams.connect(target), session, credentials)),
        (cause) => {
          error = cause;
        },
      );
    } finally {
      if (!isConfirmed) {
        const message =
          "closeOnExit could not confirm that the session is closed; its locks may remain until it expires";
        this.#options.logger.warn(message, { error });
      }
    }
  }

  *#resumeAndClose(connect: () => PolledStream, session: SessionState, credentials: readonly Credential[]): Polling {
    const connection = new PolledConnection(connect());
    if (!(yield* connection.resume(session))) return;
    // A server that enforces authentication rejects even closeSession without it.
    for (const credential of credentials) yield* connection.authenticate(credential);
    const { sasl, random } = this.#options;
    if (sasl !== undefined) {
      const steps = saslSteps(sasl, random);
      let step = steps.next();
      while (!step.done) step = steps.next(yield* connection.request({ op: "sasl", token: step.value }));
    }
    yield* connection.request({ op: "closeSession" });
  }
}

/**
 * Starts the attempts one after another, and runs them concurrently until one returns or all have thrown.
 *
 * @returns whether an attempt returned
 */
function* firstSuccess(attempts: Polling[], onError: (error: unknown) => void): Polling<boolean> {
  const running = new Set<Polling>();
  let nextAt = 0;
  while (attempts.length + running.size > 0) {
    const next = realTimers.performance.now() >= nextAt ? attempts.shift() : undefined;
    if (next !== undefined) {
      running.add(next);
      nextAt = realTimers.performance.now() + staggerMs;
    }
    for (const attempt of running) {
      try {
        if (attempt.next().done) return true;
      } catch (error) {
        onError(error);
        running.delete(attempt);
        nextAt = 0;
      }
    }
    yield;
  }
  return false;
}

/** A connection with one request in flight at a time. Every method throws if the connection or the request fails. */
class PolledConnection {
  readonly #stream: PolledStream;
  readonly #decoder = new FrameDecoder();
  readonly #frames: Reader[] = [];
  #xid = 0;

  constructor(stream: PolledStream) {
    this.#stream = stream;
  }

  /** @returns false if the session has already ended */
  *resume({ sessionId, password, safeTimeoutMs }: SessionState): Polling<boolean> {
    const request = {
      protocolVersion: 0,
      // Nothing is read on this connection, so a server that lags may serve it.
      lastZxidSeen: 0n,
      timeOut: safeTimeoutMs,
      sessionId,
      passwd: password,
      readOnly: false,
    };
    this.#send((writer) => writer.frame(() => ConnectRequest.write(writer, request)));
    return ConnectResponse.read(yield* this.#frame()).timeOut > 0;
  }

  *authenticate({ scheme, credential }: Credential): Polling {
    this.#send((writer) =>
      writer.frame(() => {
        writer.int(Xid.auth);
        writer.int(OpCode.auth);
        AuthPacket.write(writer, { type: 0, scheme, auth: credential });
      }),
    );
    yield* this.#response();
  }

  *request<Name extends OperationName>(operation: Operation<Name>): Polling<Reply<Name>> {
    this.#send((writer) => writeRequest(writer, ++this.#xid, operation));
    return operations[operation.op].reply.read(yield* this.#response()) as Reply<Name>;
  }

  #send(write: (writer: Writer) => void): void {
    const writer = new Writer();
    write(writer);
    this.#stream.write(writer.take());
  }

  /** Returns the body of the next response. This connection has no watches, so it receives no events. */
  *#response(): Polling<Reader> {
    const reader = yield* this.#frame();
    reader.int(); // xid
    reader.long(); // zxid
    const errorCode = reader.int();
    if (errorCode !== 0) throw errorFromServer(errorCode);
    return reader;
  }

  *#frame(): Polling<Reader> {
    for (;;) {
      const frame = this.#frames.shift();
      if (frame !== undefined) return frame;
      const chunk = this.#stream.read();
      if (chunk === undefined) yield;
      else this.#decoder.push(chunk, (bytes) => this.#frames.push(new Reader(Buffer.from(bytes))));
    }
  }
}
