import { lookup } from "node:dns/promises";
import { connect as connectTcp, isIP, type Socket } from "node:net";
import type { ByteStream, StreamEvents, StreamTarget, Transport } from "./transport.ts";

/** The default transport: TCP, or TLS if the target has TLS options. */
export const netTransport: Transport = {
  isRealTime: true,
  async resolve(host) {
    if (isIP(host) !== 0) return [host];
    const found = await lookup(host, { all: true });
    return found.map(({ address }) => address);
  },
  checkTls: (options) => void tlsModule().createSecureContext(options),
  connect(target, events) {
    const { options, refused } = target.tls?.current?.() ?? { options: target.tls, refused: undefined };
    const renewed = { ...target, tls: options };
    return new SocketStream(renewed, refused === undefined ? events : withReason(events, refused));
  },
};

/**
 * Until the server has responded, each error also mentions that the renewed TLS options were invalid, since that may be
 * the cause.
 */
function withReason(events: StreamEvents, refused: Error): StreamEvents {
  let hasResponded = false;
  return {
    open: () => events.open(),
    data(chunk) {
      hasResponded = true;
      events.data(chunk);
    },
    close(cause) {
      const reason = `using the last valid TLS options, because the new ones are invalid: ${refused.message}`;
      events.close(hasResponded ? cause : new Error(`${cause.message} (${reason})`, { cause }));
    },
  };
}

/** Loads `node:tls` lazily, because it adds milliseconds to startup and most connections are plaintext. */
function tlsModule(): typeof import("node:tls") {
  return process.getBuiltinModule("node:tls");
}

/** Each chunk is consumed before the next read, so all sockets can share one buffer. */
const received = Buffer.allocUnsafeSlow(64 * 1024);

function openSocket({ host, address, port, tls }: StreamTarget, data: (chunk: Uint8Array) => void): Socket {
  // Without `onread`, Node.js allocates a buffer for every read and passes it through a readable stream.
  const onread = {
    buffer: received,
    callback: (length: number, buffer: Uint8Array): boolean => {
      data(buffer.subarray(0, length));
      return true;
    },
  };
  const common = { host: address, port, onread };
  if (tls === undefined) return connectTcp({ ...common, noDelay: true });
  const { servername = isIP(host) === 0 ? host : undefined, rejectUnauthorized = true, ...certificates } = tls;
  // The trailing dot of a fully qualified name is only for DNS. Neither SNI nor certificates include it.
  const verified = servername?.replace(/\.$/, "");
  const socket = tlsModule().connect({
    ...certificates,
    ...common,
    // Always set explicitly, because NODE_TLS_REJECT_UNAUTHORIZED can override the default.
    rejectUnauthorized,
    ...(verified === undefined ? {} : { servername: verified }),
  });
  return socket.setNoDelay(true);
}

/** OpenSSL's messages contain addresses and file names; only its reason is useful. */
function simplifyTlsError(error: Error): Error {
  if (!("library" in error && "reason" in error)) return error;
  return new Error(`TLS failed: ${String(error.reason)}`, { cause: error });
}

class SocketStream implements ByteStream {
  readonly #socket: Socket;
  #destroyed = false;

  constructor(target: StreamTarget, events: StreamEvents) {
    const socket = openSocket(target, (chunk) => {
      if (!this.#destroyed) events.data(chunk);
    });
    let failure: Error | undefined;
    socket.once(target.tls === undefined ? "connect" : "secureConnect", () => {
      if (!this.#destroyed) events.open();
    });
    // Otherwise, bytes still queued for a server that has closed its side would delay the "close" event.
    socket.once("end", () => socket.destroy());
    // Never remove this listener: an "error" event without a listener crashes the process.
    socket.on("error", (error) => {
      failure = simplifyTlsError(error);
    });
    socket.once("close", () => {
      if (!this.#destroyed) events.close(failure ?? new Error("the server closed the connection"));
    });
    this.#socket = socket;
  }

  get queuedBytes(): number {
    return this.#socket.writableLength;
  }

  get localAddress(): string | undefined {
    return this.#socket.localAddress;
  }

  write(bytes: Uint8Array): void {
    this.#socket.write(bytes);
  }

  destroy(): void {
    this.#destroyed = true;
    this.#socket.destroy();
  }
}
