import { timers } from "@quorate/core/driver";
import type { Operation } from "@quorate/protocol";
import type { Binding, Handle } from "../binding/binding.ts";
import type { Door } from "../relay/loopback.ts";
import { ask } from "./ask.ts";

export interface CClientEvents {
  /** The C client has taken the server's answer to its handshake. */
  connected(): void;
  /** The C client has taken an answer, which the relay has read already. The C client calls this from within. */
  answered(): void;
  /** The C client has given up its connection by itself. */
  lost(cause: Error): void;
}

/**
 * The binding closes its own, healthy session after this many reads without a complete answer. Its default of 10 is less than one large
 * answer needs.
 */
const enoughReads = 1_000_000;
const connectedState = 3;
/** The C client's code for a request without a connection. */
const notStarted = -9;

/**
 * One C client, for one connection: nothing uses it again once it has lost its connection or was closed. It calls nothing back after
 * `dispose()`.
 *
 * Its watches have no functions of their own: the binding keeps every such function for ever, ends the process when one serves two clients,
 * and calls them for disconnects too.
 */
export class CClient {
  readonly #binding: Binding;
  readonly #events: CClientEvents;
  /** One callback for all answers. */
  readonly #answered = (): void => {
    this.#owed--;
    if (!this.#disposed) this.#events.answered();
  };
  #owed = 0;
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
   * Starts to connect to a port of this machine. The address is a number, because the C client blocks the process while it looks a name up.
   *
   * @param door its pass takes the place of the password of a session to resume
   */
  start({ port, pass }: Door, timeoutMs: number): void {
    const handle = new this.#binding();
    this.#handle = handle;
    handle.emit = (event, _handle, detail) => this.#emitted(event, detail);
    handle.init({
      connect: `127.0.0.1:${port}`,
      timeout: timeoutMs,
      debug_level: 0,
      host_order_deterministic: false,
      response_counter_limit: enoughReads,
      client_id: "0",
      client_password: Buffer.from(pass).toString("hex").toUpperCase(),
    });
    // The C client returns as if nothing had happened when it cannot even begin.
    if (handle.state === 0 && !this.#disposed) this.#events.lost(new Error("the C client could not be started"));
  }

  /** Requests whose answers the C client has not taken yet. */
  get owed(): number {
    return this.#owed;
  }

  /** @returns 0, or the code of a refusal: then nothing is sent */
  ask(operation: Operation): number {
    if (this.#handle === undefined) return notStarted;
    const refused = ask(this.#handle, operation, this.#answered);
    if (refused === 0) this.#owed++;
    return refused;
  }

  /**
   * Lets go of the C client. Its `close` blocks the process for up to 3 s while it is connected, and ends the process when a callback calls
   * it. So this waits for the end of the connection, which the caller has cut, and for the next turn of the event loop.
   */
  dispose(): void {
    if (this.#disposed) return;
    this.#disposed = true;
    if (this.#isLost || this.#handle?.state !== connectedState) this.#closeSoon();
  }

  #emitted(event: string, detail: unknown): void {
    if (event === "close") {
      this.#closed = true;
      if (!this.#disposed) this.#events.lost(new Error(`the C client closed itself with code ${String(detail)}`));
    } else if (event === "connecting") {
      this.#isLost = true;
      if (this.#disposed) this.#closeSoon();
      else this.#events.lost(new Error("the C client gave its connection up"));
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
