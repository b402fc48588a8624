import type { ByteStream, StreamEvents, StreamTarget, Transport } from "@quorate/core";
import type { ServerStream, ServerStreamEvents } from "../embedded/connection/server-stream.ts";
import type { SeededRandom } from "./random.ts";
import { type Host, reading, type Timeline } from "./time/host.ts";

interface Listener {
  readonly host: Host;
  readonly accept: Accept;
}

/** The servers by their names, and the links between the hosts of a world. Clients use it as the transport of `connect()`. */
export class Network implements Transport {
  readonly #timeline: Timeline;
  readonly #random: SeededRandom;
  /** By name. */
  readonly #listeners = new Map<string, Listener>();
  /** By the ids of both hosts. */
  readonly #links = new Map<number, Link>();
  readonly #connections = new Set<Connection>();
  /** By the host's name, because a process that starts again is on the same machine as before. */
  readonly #addresses = new Map<string, string>();
  #lastPort = 0;

  constructor(timeline: Timeline, random: SeededRandom) {
    this.#timeline = timeline;
    this.#random = random;
  }

  /** Replaces any earlier listener of this name. */
  listen(name: string, host: Host, accept: Accept): void {
    this.#listeners.set(name, { host, accept });
  }

  /** The link from one host to another. */
  link(from: Host, to: Host): Link {
    const key = from.id * 2 ** 24 + to.id;
    let link = this.#links.get(key);
    if (link === undefined) {
      const between = (low: number, high: number): number => this.#random.between(low, high);
      link = new Link(to, () => this.#timeline.now, between);
      this.#links.set(key, link);
    }
    return link;
  }

  /** Ends the connections of a host: those with one other host, or all. */
  breakConnections(host: Host, other?: Host): void {
    for (const connection of [...this.#connections]) {
      if (connection.isOf(host) && (other === undefined || connection.isOf(other))) connection.break();
    }
  }

  async resolve(name: string): Promise<readonly string[]> {
    if (this.#listeners.has(name)) return [name];
    const message = `getaddrinfo ENOTFOUND ${name}: no server of the simulation has this name`;
    throw Object.assign(new Error(message), { code: "ENOTFOUND" });
  }

  connect({ address }: StreamTarget, events: StreamEvents): ByteStream {
    const client = this.#timeline.current;
    const listener = this.#listeners.get(address);
    if (listener === undefined) throw new Error(`no server of the simulation is at ${address}`);
    const { host: server, accept } = listener;
    const connection = new Connection({
      client,
      server,
      toServer: this.link(client, server),
      toClient: this.link(server, client),
      clientAddress: this.#addressOf(client),
      clientPort: ++this.#lastPort,
      events,
      accept,
      over: () => this.#connections.delete(connection),
    });
    this.#connections.add(connection);
    return connection.clientEnd;
  }

  #addressOf({ name }: Host): string {
    const known = this.#addresses.get(name);
    if (known !== undefined) return known;
    const number = this.#addresses.size + 1;
    const address = `10.1.${number >> 8}.${number & 255}`;
    this.#addresses.set(name, address);
    return address;
  }
}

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

/** Range for the time that a message takes within a data centre, milliseconds. */
const leastLatencyMs = 0.1;
const mostLatencyMs = 0.6;

/** One direction between two hosts: messages keep their order. */
export class Link {
  readonly #to: Host;
  readonly #now: () => number;
  readonly #between: (low: number, high: number) => number;
  #lastArrival = 0;
  #isSilent = false;
  #held: (() => void)[] = [];
  /** Extra delay, milliseconds. */
  delayMs = 0;

  constructor(to: Host, now: () => number, between: (low: number, high: number) => number) {
    this.#to = to;
    this.#now = now;
    this.#between = between;
  }

  get isSilent(): boolean {
    return this.#isSilent;
  }

  send(deliver: () => void): void {
    if (this.#isSilent) {
      this.#held.push(deliver);
      return;
    }
    const now = this.#now();
    this.#lastArrival = Math.max(this.#lastArrival, now + this.#between(leastLatencyMs, mostLatencyMs) + this.delayMs);
    // This is the exact moment. A delay from now may round to an earlier moment than that of the message before.
    this.#to.at(this.#lastArrival, deliver);
  }

  /** Makes the link silent: nothing arrives, and nobody hears of that. TCP repeats its messages, so they all arrive when the silence ends. */
  setSilent(isSilent: boolean): void {
    this.#isSilent = isSilent;
    if (isSilent) return;
    const held = this.#held;
    this.#held = [];
    for (const deliver of held) this.send(deliver);
  }
}

/** Makes an error without a trace. The trace takes most of the time, and for errors that are many it tells nothing. */
export function withoutTrace<Made extends Error>(make: () => Made): Made {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  try {
    return make();
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}
