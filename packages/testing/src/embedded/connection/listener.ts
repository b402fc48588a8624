import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { holdRealTime } from "@quorate/core/internal";
import { EmbeddedServerError } from "../../errors.ts";
import type { EmbeddedServerTls } from "../options.ts";
import type { Accept } from "./memory-transport.ts";
import { SocketStream } from "./server-stream.ts";

export interface ListenerOptions {
  readonly host: string;
  readonly port: number;
  readonly tls: EmbeddedServerTls | undefined;
  readonly handshakeTimeoutMs: number;
}

/** A listening socket. */
export class Listener {
  readonly #server: Server;
  /** Includes sockets that are still in their TLS handshake, which the embedded server has not seen yet. */
  readonly #sockets = new Set<Socket>();
  /** Set on the first connection. A session can outlive its socket, and must still expire in real time. */
  #releaseRealTime: (() => void) | undefined;

  private constructor(server: Server) {
    this.#server = server;
    server.prependListener("connection", (socket: Socket) => {
      this.#releaseRealTime ??= holdRealTime();
      this.#sockets.add(socket);
      socket.once("close", () => this.#sockets.delete(socket));
    });
  }

  /** @throws EmbeddedServerError with the system's error as cause */
  static async listen({ host, port, tls, handshakeTimeoutMs }: ListenerOptions, accept: Accept): Promise<Listener> {
    const onSocket = (socket: Socket): void => {
      const stream = new SocketStream(socket);
      const events = accept(stream);
      if (events === undefined) socket.destroy();
      else stream.attach(events);
    };
    const server =
      tls === undefined
        ? createServer({ noDelay: true }, onSocket)
        : // Loaded on demand, because it adds milliseconds to process startup.
          process
            .getBuiltinModule("node:tls")
            .createServer({ ...tls, handshakeTimeout: handshakeTimeoutMs, noDelay: true }, onSocket);
    // A failed TLS handshake closes only that client's socket.
    server.on("tlsClientError", (_error, socket) => socket.destroy());
    const listener = new Listener(server);
    await new Promise<void>((resolve, reject) => {
      server.once("error", (cause) => reject(new EmbeddedServerError(`cannot listen on ${host}:${port}`, { cause })));
      // Without `exclusive`, the workers of node:cluster would share one port.
      server.listen({ port, host, exclusive: true }, resolve);
    });
    return listener;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => {
      this.#server.close(() => resolve());
    });
    for (const socket of this.#sockets) socket.destroy();
    await closed;
    this.#releaseRealTime?.();
  }
}
