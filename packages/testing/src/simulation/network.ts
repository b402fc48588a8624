import type { ByteStream, StreamEvents, StreamTarget, Transport } from "@quorate/core";
import type { ServerStream, ServerStreamEvents } from "../embedded/connection/server-stream.ts";
import type { SeededRandom } from "./random.ts";
import { type Host, markAsRead, type Timeline } from "./time/host.ts";

interface Listener {
  readonly host: Host;
  readonly accept: Accept;
}

/**
 * The simulated network: servers by name, and the links between hosts. It is the default transport of `connect()` in a
 * world.
 */
export class Network implements Transport {
  readonly #timeline: Timeline;
  readonly #random: SeededRandom;
  readonly #currentHost: () => Host;
  /** By name. */
  readonly #listeners = new Map<string, Listener>();
  /** By the ids of both hosts. */
  readonly #links = new Map<number, Link>();
  readonly #connections = new Set<Connection>();
  /** Keyed by host name, because a restarted process is on the same machine. */
  readonly #addresses = new Map<string, string>();
  #lastPort = 0;

  constructor(timeline: Timeline, random: SeededRandom, currentHost: () => Host) {
    this.#currentHost = currentHost;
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

  /** Breaks a host's connections: those to `other`, or all of them. */
  breakConnections(host: Host, other?: Host): void {
    for (const connection of [...this.#connections]) {
      if (connection.isOf(host) && (other === undefined || connection.isOf(other))) connection.break();
    }
  }

  async resolve(name: string): Promise<readonly string[]> {
    if (this.#listeners.has(name)) return [name];
    const message = `getaddrinfo ENOTFOUND ${name}: no simulated server has this name`;
    throw Object.assign(new Error(message), { code: "ENOTFOUND" });
  }

  connect({ address }: StreamTarget, events: StreamEvents): ByteStream {
    const client = this.#currentHost();
    if (!client.isAlive) return deadStream;
    const listener = this.#listeners.get(address);
    if (listener === undefined) throw new Error(`no simulated server listens at ${address}`);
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

/** The stream of a dead process: it never opens, and no server sees it. */
const deadStream: ByteStream = { queuedBytes: 0, write: () => {}, destroy: () => {} };

/** Accepts a connection. Returns undefined to refuse it. */
type Accept = (stream: ServerStream) => ServerStreamEvents | undefined;

interface Ends {
  readonly client: Host;
  readonly server: Host;
  readonly toServer: Link;
  readonly toClient: Link;
  readonly clientAddress: string;
  readonly clientPort: number;
  readonly events: StreamEvents;
  readonly accept: Accept;
  /** Called once both ends have closed. */
  over(): void;
}

/** A TCP connection between a client's host and a server's. */
class Connection {
  readonly #ends: Ends;
  #server: ServerStreamEvents | undefined;
  /** Whether each end is open. An end receives no events after it has closed or seen the connection close. */
  #isOpen = { client: true, server: true };
  /** Bytes that arrived while the server was not reading. */
  #unread: Uint8Array[] | undefined;
  /** The messages in flight to the server, oldest first. */
  readonly #inFlight: (() => void)[] = [];
  readonly #readNext = markAsRead(() => this.#inFlight.shift()?.());

  constructor(ends: Ends) {
    this.#ends = ends;
    this.#toServer(() => {
      if (!this.#isOpen.client || !this.#isOpen.server) return;
      this.#server = ends.accept(this.serverEnd);
      if (this.#server === undefined) this.#closeServerEnd("connect ECONNREFUSED");
      else ends.toClient.send(() => this.#isOpen.client && ends.events.open());
    });
    if (!ends.server.isAlive) ends.toClient.send(() => this.#closeClient("connect ECONNREFUSED"));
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
        this.#toServer(() => this.#closeServer());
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
      end: () => this.#closeServerEnd("the server closed the connection"),
      destroy: () => this.#closeServerEnd("the server closed the connection"),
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

  /** Resets the connection, as when one end dies or a middlebox drops its state. */
  break(): void {
    this.#toServer(() => this.#closeServer());
    this.#ends.toClient.send(() => this.#closeClient("read ECONNRESET"));
  }

  #toServer(deliver: () => void): void {
    this.#inFlight.push(deliver);
    this.#ends.toServer.send(this.#readNext);
  }

  #arrive(bytes: Uint8Array): void {
    if (this.#unread !== undefined) this.#unread.push(bytes);
    else if (this.#isOpen.server) this.#server?.data(bytes);
  }

  /** Closes the server's end. The client sees the close after all previously written bytes. */
  #closeServerEnd(cause: string): void {
    if (!this.#isOpen.server) return;
    this.#isOpen.server = false;
    this.#ends.toClient.send(() => this.#closeClient(cause));
  }

  #closeClient(cause: string): void {
    if (!this.#isOpen.client) return;
    this.#isOpen.client = false;
    this.#endIfOver();
    this.#ends.events.close(withoutTrace(() => new Error(cause)));
  }

  #closeServer(): void {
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
    // Use the absolute time. A relative delay could round to before the previous message.
    this.#to.at(this.#lastArrival, deliver);
  }

  /**
   * While a link is silent, nothing arrives and neither end gets an error. TCP retransmits, so all messages arrive
   * afterwards.
   */
  setSilent(isSilent: boolean): void {
    this.#isSilent = isSilent;
    if (isSilent) return;
    const held = this.#held;
    this.#held = [];
    for (const deliver of held) this.send(deliver);
  }
}

/** Creates an error without a stack trace. Capturing one is slow, and useless for these frequent errors. */
function withoutTrace<Made extends Error>(make: () => Made): Made {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  try {
    return make();
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}
