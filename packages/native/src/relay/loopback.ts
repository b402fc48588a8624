import { timingSafeEqual } from "node:crypto";
import { createServer, type Server, type Socket } from "node:net";
import { systemRandom } from "@quorate/core";

export interface LoopbackEvents {
  /** The C client has connected. */
  open(): void;
  data(chunk: Uint8Array): void;
  /** The C client has disconnected, or the port could not be opened. */
  close(cause: Error): void;
}

/** The port for the C client, and the token that distinguishes it from other local processes. */
export interface LoopbackEndpoint {
  /** A port of 127.0.0.1. */
  readonly port: number;
  /** Secret. The C client sends it in its handshake, as the session password. */
  readonly token: Uint8Array;
}

/** Length of the C client's handshake, with the length prefix. */
const handshakeBytes = 49;
const tokenOffset = 32;
/** The maximum number of connections that have not sent the token yet. The C client sends it immediately. */
const maxCandidates = 16;

/**
 * The C client's side of the relay: a loopback port that accepts only the connection that starts with the token.
 * Without the token, a local process that connected before the C client would get the session and its password.
 */
export class Loopback {
  readonly #events: LoopbackEvents;
  readonly #server: Server;
  readonly #token: Buffer = Buffer.from(systemRandom.uuid().replaceAll("-", ""), "hex");
  readonly #candidates = new Set<Socket>();
  #socket: Socket | undefined;
  #destroyed = false;

  constructor(events: LoopbackEvents, listening: (endpoint: LoopbackEndpoint) => void) {
    this.#events = events;
    this.#server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
    this.#server.once("error", (error) => this.#fail(error));
    // Without `exclusive`, the workers of node:cluster would share one port.
    this.#server.listen({ port: 0, host: "127.0.0.1", exclusive: true }, () => {
      const address = this.#server.address();
      if (this.#destroyed || typeof address !== "object" || address === null) return;
      listening({ port: address.port, token: this.#token });
    });
  }

  /** Bytes that the C client has not read, excluding those in the operating system's buffers. */
  get queuedBytes(): number {
    return this.#socket?.writableLength ?? 0;
  }

  write(bytes: Uint8Array): void {
    this.#socket?.write(bytes);
  }

  /** Leaves the connection open after `destroy()`, until its other end closes. It does not keep the process alive. */
  detach(): void {
    this.#socket?.unref();
    this.#socket = undefined;
  }

  destroy(): void {
    if (this.#destroyed) return;
    this.#destroyed = true;
    this.#socket?.destroy();
    this.#closeOthers();
  }

  #accept(socket: Socket): void {
    socket.on("error", () => {});
    this.#candidates.add(socket);
    const [oldest] = this.#candidates;
    if (this.#candidates.size > maxCandidates) oldest?.destroy();
    let received = Buffer.alloc(0);
    const listen = (chunk: Buffer): void => {
      received = Buffer.concat([received, chunk]);
      if (received.length < handshakeBytes) return;
      socket.off("data", listen);
      if (received.length === handshakeBytes && this.#hasToken(received)) this.#admit(socket);
      else socket.destroy();
    };
    socket.on("data", listen).once("close", () => this.#candidates.delete(socket));
  }

  #hasToken(handshake: Buffer): boolean {
    return timingSafeEqual(handshake.subarray(tokenOffset, tokenOffset + this.#token.length), this.#token);
  }

  #admit(socket: Socket): void {
    this.#socket = socket;
    this.#candidates.delete(socket);
    this.#closeOthers();
    socket.on("data", (chunk) => {
      if (!this.#destroyed) this.#events.data(chunk);
    });
    socket.once("close", () => this.#fail(new Error("the C client closed its connection")));
    this.#events.open();
  }

  /** Stops listening and closes all other connections. */
  #closeOthers(): void {
    this.#server.close();
    for (const candidate of this.#candidates) candidate.destroy();
  }

  #fail(cause: Error): void {
    if (!this.#destroyed) this.#events.close(cause);
  }
}
