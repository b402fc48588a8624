import { X509Certificate } from "node:crypto";
import { lookup } from "node:dns/promises";
import { readSync } from "node:fs";
import { connect as connectTcp, isIP, Socket } from "node:net";
import type { TlsOptions } from "../driver/tls-options.ts";
import type { ByteStream, ExitStreams, StreamEvents, StreamTarget, Transport } from "./transport.ts";
import { connectInWorker, retainSocketWorker } from "./worker-sockets.ts";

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
    const { options, refused: reloadError } = target.tls?.current?.() ?? { options: target.tls, refused: undefined };
    const renewed = { ...target, tls: options };
    return new SocketStream(renewed, reloadError === undefined ? events : withReason(events, reloadError));
  },
};

/**
 * Undefined for a transport with its own streams, such as a tunnel or memory, which a direct socket must not bypass.
 */
export function exitStreamsOf(transport: Transport): ExitStreams | undefined {
  if (transport.connect !== netTransport.connect) return undefined;
  return {
    prepare: retainSocketWorker,
    connect(target) {
      const tls = target.tls?.current?.().options ?? target.tls;
      return connectInWorker(socketOptions({ ...target, tls }), tls !== undefined);
    },
  };
}

/**
 * Until the server has responded, each error also mentions that the renewed TLS options were invalid, since that may be
 * the cause.
 */
function withReason(events: StreamEvents, reloadError: Error): StreamEvents {
  let hasResponded = false;
  return {
    open: () => events.open(),
    data(chunk) {
      hasResponded = true;
      events.data(chunk);
    },
    close(cause) {
      const reason = `using the last valid TLS options, because the new ones are invalid: ${reloadError.message}`;
      events.close(hasResponded ? cause : new Error(`${cause.message} (${reason})`, { cause }));
    },
  };
}

/** Loads `node:tls` lazily, because it adds milliseconds to startup and most connections are plaintext. */
function tlsModule(): typeof import("node:tls") {
  return process.getBuiltinModule("node:tls");
}

/**
 * The subjects of the client's own certificates, each with one line for each attribute.
 *
 * @throws if a certificate cannot be read
 */
export function subjectsOf({ cert, pfx, passphrase, ciphers }: TlsOptions): readonly string[] {
  const subjects = [cert || []].flat().map((pem) => new X509Certificate(pem).subject);
  for (const archive of [pfx || []].flat()) {
    // Node.js reads PKCS #12 only for a socket. This one never connects.
    const secureContext = tlsModule().createSecureContext({ pfx: [archive], passphrase, ciphers });
    const socket = new (tlsModule().TLSSocket)(new Socket(), { secureContext });
    subjects.push((socket.getX509Certificate() as X509Certificate).subject);
    socket.destroy();
  }
  // Despite its type, an empty subject is undefined.
  return subjects.map((subject) => subject ?? "");
}

/** Each chunk is consumed before the next read, so all sockets can share one buffer. */
const received = Buffer.allocUnsafeSlow(64 * 1024);

function openSocket(target: StreamTarget, data: (chunk: Uint8Array) => void): Socket {
  // Without `onread`, Node.js allocates a buffer for every read and passes it through a readable stream.
  const onread = {
    buffer: received,
    callback: (length: number, buffer: Uint8Array): boolean => {
      data(buffer.subarray(0, length));
      return true;
    },
  };
  const options = { ...socketOptions(target), onread };
  if (target.tls === undefined) return connectTcp({ ...options, noDelay: true });
  return tlsModule().connect(options).setNoDelay(true);
}

function socketOptions({ host, address, port, tls }: StreamTarget): TlsOptions & { host: string; port: number } {
  if (tls === undefined) return { host: address, port };
  const { servername = isIP(host) === 0 ? host : undefined, rejectUnauthorized = true, ...certificates } = tls;
  // The trailing dot of a fully qualified name is only for DNS. Neither SNI nor certificates include it.
  const verified = servername?.replace(/\.$/, "");
  return {
    ...certificates,
    host: address,
    port,
    // Always set explicitly, because NODE_TLS_REJECT_UNAUTHORIZED can override the default.
    rejectUnauthorized,
    ...(verified === undefined ? {} : { servername: verified }),
  };
}

/** The socket's non-blocking file descriptor. Only Node.js exposes one, and not on Windows. */
function descriptorOf(socket: Socket): number | undefined {
  if ("bun" in process.versions || "deno" in process.versions) return undefined;
  const fd = (Reflect.get(socket, "_handle") as { readonly fd?: number } | null | undefined)?.fd;
  return fd !== undefined && fd >= 0 ? fd : undefined;
}

/** OpenSSL's messages contain addresses and file names; only its reason is useful. */
function simplifyTlsError(error: Error): Error {
  if (!("library" in error && "reason" in error)) return error;
  return new Error(`TLS failed: ${String(error.reason)}`, { cause: error });
}

/** The socket has ended without an error. Loggers print a plain Error. */
export class ServerClosedError extends Error {
  static override readonly name: string = Error.name;

  constructor() {
    super("the server closed the connection");
  }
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
      if (!this.#destroyed) events.close(failure ?? new ServerClosedError());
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

  pollClosed(): boolean {
    const fd = descriptorOf(this.#socket);
    if (fd === undefined) return this.#socket.destroyed;
    try {
      // A megabyte for each call keeps up with large responses, and leaves the caller time to check its deadline.
      for (let reads = 0; reads < 16; reads++) if (readSync(fd, received) === 0) return true;
      return false;
    } catch (error) {
      return (error as NodeJS.ErrnoException).code !== "EAGAIN";
    }
  }

  destroy(): void {
    this.#destroyed = true;
    this.#socket.destroy();
  }
}
