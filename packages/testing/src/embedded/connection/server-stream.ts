import type { Socket } from "node:net";

/** The server's end of a byte stream to a client. */
export interface ServerStream {
  readonly remoteAddress: string;
  readonly remotePort: number;
  /** Bytes written that the client has not read yet. */
  readonly queuedBytes: number;
  /** The caller must not change the bytes afterwards. */
  write(bytes: Uint8Array): void;
  /** Closes after flushing all written bytes. */
  end(): void;
  /** Closes immediately. No event follows. */
  destroy(): void;
  /** Stops reading: no data until `resume`. */
  pause(): void;
  resume(): void;
}

export interface ServerStreamEvents {
  data(chunk: Uint8Array): void;
  /** The queued bytes have been flushed. */
  drain(): void;
  /** The client has disconnected, or `end` has finished flushing. No event follows. */
  close(): void;
}

/** A server that listens on IPv6 too sees IPv4 addresses as ::ffff:a.b.c.d. */
const mapped = /^::ffff:(?=[\d.]+$)/;

/** A TCP or TLS connection. */
export class SocketStream implements ServerStream {
  readonly #socket: Socket;
  readonly remoteAddress: string;
  readonly remotePort: number;
  #destroyed = false;

  constructor(socket: Socket) {
    this.#socket = socket;
    this.remoteAddress = (socket.remoteAddress ?? "").replace(mapped, "");
    this.remotePort = socket.remotePort ?? 0;
  }

  attach(events: ServerStreamEvents): void {
    this.#socket.on("data", (chunk) => events.data(chunk));
    this.#socket.on("drain", () => events.drain());
    // A client may reset its connection at any time. A "close" event follows.
    this.#socket.on("error", () => {});
    this.#socket.once("close", () => {
      if (!this.#destroyed) events.close();
    });
  }

  get queuedBytes(): number {
    return this.#socket.writableLength;
  }

  write(bytes: Uint8Array): void {
    this.#socket.write(bytes);
  }

  end(): void {
    this.#socket.destroySoon();
  }

  destroy(): void {
    this.#destroyed = true;
    this.#socket.destroy();
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }
}
