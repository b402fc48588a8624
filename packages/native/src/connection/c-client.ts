import { timers } from "@quorate/core/internal";
import type { Operation } from "@quorate/protocol";
import type { Binding, Handle } from "../binding/binding.ts";
import type { LoopbackEndpoint } from "../relay/loopback.ts";
import { submit } from "./submit.ts";

export interface CClientEvents {
  /** The C client has processed the server's handshake response. */
  connected(): void;
  /** The C client has processed a response, which the relay has already read. Called from inside the C client. */
  responded(): void;
  /** The C client has dropped its connection on its own. */
  lost(cause: Error): void;
}

/**
 * The binding closes a healthy session after this many reads without a complete response. Its default of 10 is too low
 * for a single large response.
 */
const responseReadLimit = 1_000_000;
const connectedState = 3;
/** The C client's code for a request without a connection. */
const notStarted = -9;

/**
 * Wraps one C client for one connection. It is never reused after it has lost its connection or been closed, and it
 * emits no events after `dispose()`.
 *
 * Watches are set without callbacks: the binding never frees a watch callback, crashes the process if two clients share
 * one, and also calls them on disconnects.
 */
export class CClient {
  readonly #binding: Binding;
  readonly #events: CClientEvents;
  /** One callback shared by all requests. */
  readonly #handleResponse = (): void => {
    this.#pendingCount--;
    if (!this.#disposed) this.#events.responded();
  };
  #pendingCount = 0;
  /** Undefined before `start()`. */
  #handle: Handle | undefined;
  #disposed = false;
  /** The C client's state still says "connected" while it reports the loss. */
  #isLost = false;
  #closed = false;

  constructor(binding: Binding, events: CClientEvents) {
    this.#binding = binding;
    this.#events = events;
  }

  /**
   * Starts connecting to a local port. Uses an IP address, because the C client blocks the process during DNS lookups.
   *
   * @param endpoint its token is sent as the session password
   */
  start({ port, token: pass }: LoopbackEndpoint, timeoutMs: number): void {
    const handle = new this.#binding();
    this.#handle = handle;
    handle.emit = (event, _handle, detail) => this.#emitted(event, detail);
    handle.init({
      connect: `127.0.0.1:${port}`,
      timeout: timeoutMs,
      debug_level: 0,
      host_order_deterministic: false,
      response_counter_limit: responseReadLimit,
      client_id: "0",
      client_password: Buffer.from(pass).toString("hex").toUpperCase(),
    });
    // The C client reports no error if it fails to start.
    if (handle.state === 0 && !this.#disposed) this.#events.lost(new Error("the C client could not be started"));
  }

  get isConnected(): boolean {
    return !this.#isLost && !this.#closed && this.#handle?.state === connectedState;
  }

  /** The number of requests whose responses the C client has not processed yet. */
  get pendingCount(): number {
    return this.#pendingCount;
  }

  /** @returns 0, or an error code, in which case nothing is sent */
  submit(operation: Operation): number {
    if (this.#handle === undefined) return notStarted;
    const code = submit(this.#handle, operation, this.#handleResponse);
    if (code === 0) this.#pendingCount++;
    return code;
  }

  /**
   * Releases the C client. Its `close` blocks the process for up to 3 s while it is connected, and crashes the process
   * if called from a callback. So this method waits until the connection, which the caller has ended, is gone, and
   * closes it on the next turn of the event loop.
   */
  dispose(): void {
    if (this.#disposed) return;
    this.#disposed = true;
    if (!this.isConnected) this.#closeSoon();
  }

  #emitted(event: string, detail: unknown): void {
    if (event === "close") {
      this.#closed = true;
      if (!this.#disposed) this.#events.lost(new Error(`the C client closed itself with code ${String(detail)}`));
    } else if (event === "connecting") {
      this.#isLost = true;
      if (this.#disposed) this.#closeSoon();
      else this.#events.lost(new Error("the C client dropped its connection"));
    } else if (event === "connect" && !this.#disposed) {
      this.#events.connected();
    }
  }

  #closeSoon(): void {
    timers.setImmediate(() => {
      if (this.#closed) return;
      this.#closed = true;
      this.#handle?.close();
    });
  }
}
