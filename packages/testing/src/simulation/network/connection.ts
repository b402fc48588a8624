import type { ByteStream, StreamEvents } from "@quorate/core";
import type { ServerStream, ServerStreamEvents } from "../../embedded/connection/server-stream.ts";
import { withoutTrace } from "../../without-trace.ts";
import { type Host, reading } from "../time/host.ts";
import type { Link } from "./link.ts";

/** Takes a connection; undefined refuses it. */
export type Accept = (stream: ServerStream) => ServerStreamEvents | undefined;

interface Ends {
  readonly client: Host;
  readonly server: Host;
  readonly toServer: Link;
  readonly toClient: Link;
  readonly clientAddress: string;
  readonly clientPort: number;
  readonly events: StreamEvents;
  readonly accept: Accept;
  /** Both ends know that the connection is over. */
  over(): void;
}

/** A TCP connection between a client's host and a server's. */
export class Connection {
  readonly #ends: Ends;
  #server: ServerStreamEvents | undefined;
  /** Whether each end still listens. An end hears nothing once it has closed, or has heard of the end. */
  #isOpen = { client: true, server: true };
  /** Bytes that have arrived while the server does not read. */
  #unread: Uint8Array[] | undefined;
  /** The messages on their way to the server, the oldest first. */
  readonly #underWay: (() => void)[] = [];
  readonly #readNext = reading(() => this.#underWay.shift()?.());

  constructor(ends: Ends) {
    this.#ends = ends;
    this.#toServer(() => {
      if (!this.#isOpen.client || !this.#isOpen.server) return;
      this.#server = ends.accept(this.serverEnd);
      if (this.#server === undefined) this.#reset("connect ECONNREFUSED");
      else ends.toClient.send(() => this.#isOpen.client && ends.events.open());
    });
    if (!ends.server.isAlive) ends.toClient.send(() => this.#tellClient("connect ECONNREFUSED"));
  }

  isOf(host: Host): boolean {
    return this.#ends.client === host || this.#ends.server === host;
  }

  get clientEnd(): ByteStream {
    const { clientAddress } = this.#ends;
    return {
      queuedBytes: 0,
      localAddress: clientAddress,
      write: (bytes) => {
        if (this.#isOpen.client) this.#toServer(() => this.#arrive(bytes));
      },
      destroy: () => {
        if (!this.#isOpen.client) return;
        this.#isOpen.client = false;
        this.#toServer(() => this.#tellServer());
        this.#endIfOver();
      },
    };
  }

  get serverEnd(): ServerStream {
    const { toClient, events, clientAddress, clientPort } = this.#ends;
    return {
      remoteAddress: clientAddress,
      remotePort: clientPort,
      queuedBytes: 0,
      write: (bytes) => {
        if (this.#isOpen.server) toClient.send(() => this.#isOpen.client && events.data(bytes));
      },
      end: () => this.#reset("the server closed the connection"),
      destroy: () => this.#reset("the server closed the connection"),
      pause: () => {
        this.#unread ??= [];
      },
      resume: () => {
        const waiting = this.#unread ?? [];
        this.#unread = undefined;
        for (const bytes of waiting) this.#arrive(bytes);
      },
    };
  }

  /** Ends the connection against the will of both ends: one of them died, or something between them forgot it. */
  break(): void {
    this.#toServer(() => this.#tellServer());
    this.#ends.toClient.send(() => this.#tellClient("read ECONNRESET"));
  }

  #toServer(deliver: () => void): void {
    this.#underWay.push(deliver);
    this.#ends.toServer.send(this.#readNext);
  }

  #arrive(bytes: Uint8Array): void {
    if (this.#unread !== undefined) this.#unread.push(bytes);
    else if (this.#isOpen.server) this.#server?.data(bytes);
  }

  /** The server lets go. The client hears of it after everything that was written before. */
  #reset(cause: string): void {
    if (!this.#isOpen.server) return;
    this.#isOpen.server = false;
    this.#ends.toClient.send(() => this.#tellClient(cause));
  }

  #tellClient(cause: string): void {
    if (!this.#isOpen.client) return;
    this.#isOpen.client = false;
    this.#endIfOver();
    this.#ends.events.close(withoutTrace(() => new Error(cause)));
  }

  #tellServer(): void {
    if (!this.#isOpen.server) return;
    this.#isOpen.server = false;
    this.#endIfOver();
    this.#server?.close();
  }

  #endIfOver(): void {
    if (!this.#isOpen.client && !this.#isOpen.server) this.#ends.over();
  }
}
