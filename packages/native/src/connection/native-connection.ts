import { AuthFailedError, ConnectionLossError, type Credential } from "@quorate/core";
import {
  type Admission,
  type ConnectionEvents,
  type ConnectionOptions,
  cannot,
  congested,
  errorFromServer,
  type Heart,
  Heartbeat,
  isCredentialRefused,
  Rearming,
  type SessionConnection,
  sessionMoved,
  verdictIn,
} from "@quorate/core/driver";
import { type ConnectRequest, type ConnectResponse, ErrorCode, type Operation } from "@quorate/protocol";
import type { Binding } from "../binding/binding.ts";
import { capabilities } from "../capabilities.ts";
import type { Call } from "../relay/call.ts";
import { Relay } from "../relay/relay.ts";
import type { Arrival } from "../relay/traffic.ts";
import { CClient } from "./c-client.ts";
import { check } from "./checked.ts";
import { PacedSteps } from "./paced-steps.ts";

/** A caller that is waiting for a response. */
interface Waiter {
  readonly operation: Operation | undefined;
  resolve(value: never): void;
  reject(error: Error): void;
}

type Failure = (operation: Operation | undefined) => Error;

/** The maximum number of bytes buffered for a server that is not reading. Further requests are rejected immediately. */
const maxQueuedBytes = 64 * 1024 * 1024;
const named = { name: "native", capabilities };

/**
 * One connection to one server, made of a C client and the relay between it and the server. The C client encodes the
 * requests, but callers get each response as the relay decodes it on its way back. The binding's own results are not
 * usable: it returns zxids as doubles, truncates some responses, and runs callbacks inside the C client, where a
 * `close()` would crash the process.
 */
export class NativeConnection implements SessionConnection, Heart {
  readonly #options: ConnectionOptions;
  readonly #events: ConnectionEvents;
  readonly #relay: Relay;
  readonly #client: CClient;
  readonly #steps = new PacedSteps(() => ({ requests: this.#client.owed, bytes: this.#relay.heldBytes }));
  readonly #waiters = new Set<Waiter>();
  readonly #auths: Waiter[] = [];
  #opening: Waiter | undefined;
  #response: ConnectResponse | undefined;
  #heartbeat: Heartbeat | undefined;
  #rearming: Rearming | undefined;
  #ended = false;

  constructor(binding: Binding, options: ConnectionOptions, events: ConnectionEvents) {
    this.#options = options;
    this.#events = events;
    this.#client = new CClient(binding, {
      connected: () => this.#opening?.resolve(this.#response as never),
      answered: () => this.#steps.advance(),
      lost: (cause) => this.#break(cause),
    });
    this.#relay = new Relay(options, {
      open: () => events.open(),
      arrived: (arrival) => this.#arrived(arrival),
      broken: (cause) => this.#break(cause),
    });
  }

  get localAddress(): string | undefined {
    return this.#relay.localAddress;
  }

  get lastSentAt(): number {
    return this.#relay.lastSentAt;
  }

  get lastReceivedAt(): number {
    return this.#relay.lastReceivedAt;
  }

  get unansweredSince(): number | undefined {
    return this.#relay.unansweredSince;
  }

  openSession(request: ConnectRequest, admit: (response: ConnectResponse) => Admission): Promise<ConnectResponse> {
    return this.#waiting(undefined, (waiter) => {
      this.#opening = waiter;
      this.#relay.listen(request, {
        listening: (door) => this.#client.start(door, request.timeOut),
        admit: (response) => {
          const admission = admit(response);
          if (admission === "replaced") this.#relay.closeSession(() => {});
          if (admission !== "admitted") {
            this.#events.verdict({ kind: "expired" });
            return false;
          }
          this.#response = response;
          return true;
        },
      });
    });
  }

  authenticate(credential: Credential): Promise<void> {
    return this.#waiting(undefined, (waiter) => {
      this.#auths.push(waiter);
      this.#relay.authenticate(credential);
      // An auth packet does not reset the session's timeout on the server.
      if (this.#heartbeat !== undefined) this.ping();
    });
  }

  request(operation: Operation): Promise<never> {
    if (operation.op === "closeSession") {
      return this.#waiting(operation, ({ resolve }) => {
        this.#steps.enter(() => this.#relay.closeSession(() => resolve({} as never)));
      });
    }
    return this.#waiting(operation, (waiter) => {
      const refusal = cannot(named, operation) ?? check(operation, this.#options.maxRequestBytes);
      if (refusal !== undefined) return waiter.reject(refusal);
      if (this.#relay.queuedBytes > maxQueuedBytes) return waiter.reject(congested(operation));
      this.#steps.enter(() => this.#ask({ ...waiter, operation }));
    });
  }

  rearm(late: () => void): void {
    const { watches, ticket, maxRequestBytes } = this.#options;
    const { lastZxid } = ticket;
    this.#rearming = new Rearming({
      frames: () => watches.frames(lastZxid, maxRequestBytes),
      send: (frame) => this.#relay.rearm(frame),
      late,
    });
  }

  startHeartbeat(sessionTimeoutMs: number, withinMs: number): void {
    this.#heartbeat = new Heartbeat(this, sessionTimeoutMs, withinMs);
  }

  ping(): void {
    this.#relay.ping();
  }

  dead(silentMs: number): void {
    this.#break(new Error(`no response for ${Math.round(silentMs)} ms`));
  }

  end(failure: Failure): void {
    this.#stop();
    const waiters = [...this.#waiters];
    this.#waiters.clear();
    for (const { operation, reject } of waiters) reject(failure(operation));
  }

  #ask(call: Call): void {
    this.#relay.expect(call);
    const refused = this.#client.ask(call.operation);
    if (refused === 0) return;
    this.#relay.forget(call);
    // The C client validates paths itself. Any other error code means that it has no connection.
    const { operation } = call;
    const isBad = refused === ErrorCode.BAD_ARGUMENTS;
    call.reject(isBad ? errorFromServer(refused, about(operation)) : lossOf(operation, refused));
  }

  #arrived(arrival: Exclude<Arrival, { kind: "closed" }>): void {
    if (arrival.kind === "watch") return this.#events.watch(arrival.event, arrival.zxid);
    if (arrival.kind === "answer") return this.#answered(arrival);
    const { kind, errorCode } = arrival;
    const waiter = kind === "auth" ? this.#auths.shift() : undefined;
    if (this.#concernsAll(errorCode)) waiter?.reject(errorFromServer(errorCode));
    else if (kind === "rearmed") this.#rearming?.answered(errorCode);
    else if (kind === "auth") this.#authAnswered(waiter, errorCode);
  }

  #answered({ call, errorCode, reply }: Extract<Arrival, { kind: "answer" }>): void {
    const { operation } = call;
    this.#options.watches.answered(operation, errorCode, reply);
    if (errorCode === 0) return call.resolve(reply as never);
    const error = errorFromServer(errorCode, about(operation));
    call.reject(errorCode === ErrorCode.SESSION_MOVED ? sessionMoved(operation, error) : error);
    this.#concernsAll(errorCode);
  }

  /**
   * Handles an error that affects the whole session or connection, whichever request it belongs to. Returns true if it
   * was one.
   */
  #concernsAll(errorCode: number): boolean {
    if (errorCode === 0) return false;
    const verdict = verdictIn(errorCode);
    if (verdict !== undefined) this.#events.verdict(verdict);
    else if (errorCode === ErrorCode.SESSION_MOVED) this.#break(errorFromServer(errorCode));
    else return false;
    return true;
  }

  #authAnswered(waiter: Waiter | undefined, errorCode: number): void {
    if (errorCode === 0) return waiter?.resolve(undefined as never);
    const isRefused = isCredentialRefused(errorCode);
    const cause = isRefused ? new AuthFailedError(errorCode, { op: "addAuth" }) : errorFromServer(errorCode);
    waiter?.reject(cause);
    if (isRefused) this.#events.verdict({ kind: "auth-failed", cause: cause as AuthFailedError });
    else this.#break(cause);
  }

  #waiting(operation: Operation | undefined, begin: (waiter: Waiter) => void): Promise<never> {
    return new Promise((resolve, reject) => {
      const waiter: Waiter = {
        operation,
        resolve: (value) => {
          this.#waiters.delete(waiter);
          resolve(value);
        },
        reject: (error) => {
          this.#waiters.delete(waiter);
          reject(error);
        },
      };
      this.#waiters.add(waiter);
      try {
        begin(waiter);
      } catch (error) {
        waiter.reject(error as Error);
      }
    });
  }

  #stop(): void {
    this.#ended = true;
    this.#heartbeat?.stop();
    this.#rearming?.stop();
    this.#relay.destroy();
    this.#client.dispose();
  }

  #break(cause: Error): void {
    if (this.#ended) return;
    this.#stop();
    this.#events.broken(cause);
  }
}

function about(operation: Operation): { readonly op: string; readonly path?: string | undefined } {
  return { op: operation.op, path: "path" in operation ? operation.path : undefined };
}

function lossOf(operation: Operation, code: number): ConnectionLossError {
  const message = `${operation.op}: not connected to a server (C client error ${code})`;
  return new ConnectionLossError(message, {
    ...about(operation),
    outcome: "not-applied",
  });
}
