import {
  type ByteStream,
  type Driver,
  type ServerAddress,
  type StreamEvents,
  type Transport,
  wireDriver,
} from "@quorate/core";
import { FrameDecoder, Reader } from "@quorate/protocol";
import { FaultProxy } from "@quorate/testing";
import { defaultTransport } from "../../../packages/core/src/transport/default-transport.ts";
import { addressOf } from "../../support/network/wire.ts";

/** The network path from a session to its server. */
export interface Route {
  readonly driver: Driver;
  /** The address that the driver connects to. */
  readonly address: ServerAddress;
  /** `host:port` of the server itself. */
  readonly server: string;
  /** Closes the connection and refuses new ones. */
  block(): void;
  unblock(): void;
  close(): Promise<void>;
}

export type RouteFactory = (server: ServerAddress, driver: Driver) => Promise<Route>;

/** A route through a FaultProxy. Works with every driver. */
export const byProxy: RouteFactory = async (server, driver) => {
  const proxy = await FaultProxy.listen({ target: server });
  return {
    driver,
    address: { host: proxy.host, port: proxy.port },
    server: `${server.host}:${server.port}`,
    block() {
      proxy.mode = "refuse";
      proxy.cut();
    },
    unblock() {
      proxy.mode = "pass";
    },
    close: () => proxy.close(),
  };
};

const blocked = new Error("the route is blocked");
const cutOff = new Error("the connection was cut");

function refused(events: StreamEvents): ByteStream {
  const timer = setTimeout(() => events.close(blocked));
  return { queuedBytes: 0, write() {}, destroy: () => clearTimeout(timer) };
}

/** A route that wraps the wire driver's transport. It also works in a simulation, which has no proxies. */
export class TransportRoute implements Route {
  /** The server for the next connection. */
  server: string;
  /** If true, drops the next response and closes the connection. */
  losesReply = false;
  readonly #open = new Map<ByteStream, StreamEvents>();
  #isBlocked = false;
  readonly driver: Driver;

  constructor(server: string) {
    this.server = server;
    const transport = defaultTransport();
    this.driver = wireDriver({
      transport: {
        resolve: async (host) => [host],
        connect: (_target, events) => (this.#isBlocked ? refused(events) : this.#connect(transport, events)),
      },
    });
  }

  get address(): ServerAddress {
    return addressOf(this.server);
  }

  cut(): void {
    for (const stream of [...this.#open.keys()]) this.#end(stream, cutOff);
  }

  block(): void {
    this.#isBlocked = true;
    this.cut();
  }

  unblock(): void {
    this.#isBlocked = false;
  }

  async close(): Promise<void> {}

  #connect(transport: Transport, events: StreamEvents): ByteStream {
    const { host, port } = this.address;
    const decoder = new FrameDecoder();
    let isGreeted = false;
    const stream = transport.connect(
      { host, address: host, port, tls: undefined },
      {
        open: () => events.open(),
        data: (chunk) =>
          decoder.push(chunk, (frame) => {
            // Frames after the close are discarded.
            if (!this.#open.has(stream)) return;
            if (isGreeted && this.losesReply && new Reader(frame).int() > 0) {
              this.losesReply = false;
              this.#end(stream, cutOff);
            } else events.data(framed(frame));
            isGreeted = true;
          }),
        close: (cause) => {
          this.#open.delete(stream);
          events.close(cause);
        },
      },
    );
    this.#open.set(stream, events);
    return {
      get queuedBytes() {
        return stream.queuedBytes;
      },
      write: (bytes) => stream.write(bytes),
      destroy: () => {
        this.#open.delete(stream);
        stream.destroy();
      },
    };
  }

  #end(stream: ByteStream, cause: Error): void {
    const events = this.#open.get(stream);
    this.#open.delete(stream);
    stream.destroy();
    events?.close(cause);
  }
}

function framed(frame: Uint8Array): Uint8Array {
  const bytes = Buffer.alloc(4 + frame.length);
  bytes.writeInt32BE(frame.length);
  bytes.set(frame, 4);
  return bytes;
}

export const byTransport: RouteFactory = async ({ host, port }) => new TransportRoute(`${host}:${port}`);
