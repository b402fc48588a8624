import { lookup } from "node:dns/promises";
import { connect as connectTcp, isIP, type Socket } from "node:net";
import type { ByteStream, StreamEvents, StreamTarget, Transport } from "./transport.ts";

/** TCP, and TLS if the target asks for it. */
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

/** Until the server has answered, adds to each failure that newer TLS options were refused: they may be its cause. */
function withReason(events: StreamEvents, refused: Error): StreamEvents {
  let hasAnswered = false;
  return {
    open: () => events.open(),
    data(chunk) {
      hasAnswered = true;
      events.data(chunk);
    },
    close(cause) {
      const reason = `with the last good TLS options, as the new ones cannot be used: ${refused.message}`;
      events.close(hasAnswered ? cause : new Error(`${cause.message} (${reason})`, { cause }));
    },
  };
}

/** Loads the module on demand: it takes milliseconds of a process's start, and most connections are plain. */
function tlsModule(): typeof import("node:tls") {
  return process.getBuiltinModule("node:tls");
}

/** The client handles the bytes of each read before the next read, so one piece of memory serves all sockets. */
const received = Buffer.allocUnsafeSlow(64 * 1024);

function openSocket({ host, address, port, tls }: StreamTarget, data: (chunk: Uint8Array) => void): Socket {
  // Without this, Node.js takes new memory for every read, and passes it through a readable stream.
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
  // The dot at the end of a fully qualified name is for DNS only: neither SNI nor certificates have it.
  const verified = servername?.replace(/\.$/, "");
  const socket = tlsModule().connect({
    ...certificates,
    ...common,
    // Always stated, because NODE_TLS_REJECT_UNAUTHORIZED can turn the default off from outside.
    rejectUnauthorized,
    ...(verified === undefined ? {} : { servername: verified }),
  });
  return socket.setNoDelay(true);
}

/** OpenSSL's messages contain addresses and file names; only its reason is useful. */
function plainly(error: Error): Error {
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
    // Without this, bytes still queued for a server that has hung up would hold back "close".
    socket.once("end", () => socket.destroy());
    // This listener stays for good: an "error" event without a listener ends the process.
    socket.on("error", (error) => {
      failure = plainly(error);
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
