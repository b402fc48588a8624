import { readFileSync } from "node:fs";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { networkInterfaces } from "node:os";
import { createServer as createTlsServer } from "node:tls";
import { afterEach, describe, expect, it } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { captureWarnings } from "../../../../test/support/process/process-warnings.ts";
import type { TlsOptions } from "../../src/driver/tls-options.ts";
import { netTransport } from "../../src/transport/net-transport.ts";
import type { ByteStream, StreamEvents } from "../../src/transport/transport.ts";

const cert = readFileSync(new URL("fixtures/localhost.cert.pem", import.meta.url));
const key = readFileSync(new URL("fixtures/localhost.key.pem", import.meta.url));

const cleanups: (() => void)[] = [];

afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});

async function listening(server: Server, host: string = "127.0.0.1"): Promise<number> {
  const sockets = new Set<Socket>();
  server.on("connection", (socket: Socket) => {
    sockets.add(socket);
    socket.on("error", () => {});
  });
  server.on("tlsClientError", () => {});
  await new Promise<void>((resolve) => server.listen(0, host, resolve));
  cleanups.push(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return (server.address() as AddressInfo).port;
}

interface Dialled {
  readonly stream: ByteStream;
  readonly eventLog: string[];
  /** The data that the server sent. */
  readonly received: () => string;
  /** Resolves with the stream's first event: `open`, or the cause of the close. */
  readonly outcome: Promise<"open" | Error>;
  readonly closed: Promise<Error>;
}

function dial(port: number, options: { host?: string; address?: string; tls?: TlsOptions } = {}): Dialled {
  const eventLog: string[] = [];
  const chunks: Uint8Array[] = [];
  let settle: (outcome: "open" | Error) => void = () => {};
  let settleClosed: (cause: Error) => void = () => {};
  const outcome = new Promise<"open" | Error>((resolve) => {
    settle = resolve;
  });
  const closed = new Promise<Error>((resolve) => {
    settleClosed = resolve;
  });
  const events: StreamEvents = {
    open: () => {
      eventLog.push("open");
      settle("open");
    },
    data: (chunk) => {
      eventLog.push("data");
      chunks.push(chunk);
    },
    close: (cause) => {
      eventLog.push("close");
      settle(cause);
      settleClosed(cause);
    },
  };
  const { address = "127.0.0.1", host = address, tls } = options;
  const stream = netTransport.connect({ host, address, port, tls }, events);
  expect(eventLog).toEqual([]);
  cleanups.push(() => stream.destroy());
  return { stream, eventLog, outcome, closed, received: () => Buffer.concat(chunks).toString() };
}

function echo(socket: Socket): void {
  socket.pipe(socket);
}

describe("netTransport over TCP", () => {
  it("sends and receives bytes over IPv4, and over IPv6 if available", async () => {
    const hasIpv6 = Object.values(networkInterfaces()).some((found) => found?.some(({ address }) => address === "::1"));
    for (const address of hasIpv6 ? ["127.0.0.1", "::1"] : ["127.0.0.1"]) {
      const dialled = dial(await listening(createServer(echo), address), { address });
      expect(await dialled.outcome).toBe("open");
      dialled.stream.write(Buffer.from("hello"));
      await eventually(() => dialled.received() === "hello");
    }
  });

  it("reports ECONNREFUSED for a closed port", async () => {
    const server = createServer();
    const port = await listening(server);
    await new Promise((resolve) => server.close(resolve));
    const { outcome, eventLog } = dial(port);
    expect(await outcome).toMatchObject({ code: "ECONNREFUSED" });
    expect(eventLog).toEqual(["close"]);
  });

  it("reports whether the server closed or reset the connection", async () => {
    const ending = dial(await listening(createServer((socket) => socket.end("bye"))));
    expect((await ending.closed).message).toBe("the server closed the connection");
    expect(ending.received()).toBe("bye");
    const resetting = dial(await listening(createServer((socket) => setImmediate(() => socket.resetAndDestroy()))));
    expect(await resetting.closed).toMatchObject({ code: "ECONNRESET" });
  });

  it("reports the close even while unsent bytes are queued", async () => {
    let socket: Socket | undefined;
    const port = await listening(
      createServer({ pauseOnConnect: true }, (accepted) => {
        socket = accepted;
      }),
    );
    const { stream, outcome, closed } = dial(port);
    await outcome;
    stream.write(Buffer.alloc(32 * 1024 * 1024));
    await eventually(() => socket !== undefined && stream.queuedBytes > 0, { intervalMs: 1 });
    socket?.end();
    expect((await closed).message).toBe("the server closed the connection");
  });

  it("emits no events after destroy()", async () => {
    const port = await listening(createServer(echo));
    const { stream, outcome, eventLog } = dial(port);
    await outcome;
    stream.write(Buffer.from("hello"));
    stream.destroy();
    stream.destroy();
    stream.write(Buffer.from("too late"));
    const unopened = dial(port);
    unopened.stream.destroy();
    const other = dial(port);
    await other.outcome;
    await new Promise((resolve) => setTimeout(resolve, 20));
    expect(eventLog).toEqual(["open"]);
    expect(unopened.eventLog).toEqual([]);
  });
});

describe("netTransport over TLS", () => {
  const secureServer = (): Server => createTlsServer({ cert, key }, echo);

  it("verifies the certificate against the connect string's host, not its address", async () => {
    const port = await listening(secureServer());
    for (const host of ["localhost", "127.0.0.1"]) {
      const dialled = dial(port, { host, tls: { ca: cert } });
      expect(await dialled.outcome).toBe("open");
      dialled.stream.write(Buffer.from("hello"));
      await eventually(() => dialled.received() === "hello");
    }
  });

  it("strips the trailing dot of a fully qualified name for SNI and verification", async () => {
    const sniNames: string[] = [];
    const server = createTlsServer({
      cert,
      key,
      SNICallback: (name, done) => {
        sniNames.push(name);
        done(null);
      },
    });
    const port = await listening(server);
    expect(await dial(port, { host: "localhost.", tls: { ca: cert } }).outcome).toBe("open");
    const tls = { ca: cert, servername: "localhost." };
    expect(await dial(port, { host: "zk.test", tls }).outcome).toBe("open");
    expect(sniNames).toEqual(["localhost", "localhost"]);
  });

  it.each<[string, string, TlsOptions, object]>([
    ["an unknown authority", "localhost", {}, { code: "DEPTH_ZERO_SELF_SIGNED_CERT" }],
    ["another host", "zk.test", { ca: cert }, { code: "ERR_TLS_CERT_ALTNAME_INVALID" }],
    [
      "a host other than servername",
      "localhost",
      { ca: cert, servername: "zk.test" },
      { code: "ERR_TLS_CERT_ALTNAME_INVALID" },
    ],
  ])("rejects a certificate of %s", async (_, host, tls, failure) => {
    const port = await listening(secureServer());
    const { outcome, eventLog } = dial(port, { host, tls });
    expect(await outcome).toMatchObject(failure);
    expect(eventLog).toEqual(["close"]);
  });

  it("ignores NODE_TLS_REJECT_UNAUTHORIZED but honours the TLS options", async () => {
    const port = await listening(secureServer());
    // Node.js warns about the variable even if the options override it.
    captureWarnings(/NODE_TLS_REJECT_UNAUTHORIZED/);
    const before = process.env["NODE_TLS_REJECT_UNAUTHORIZED"];
    process.env["NODE_TLS_REJECT_UNAUTHORIZED"] = "0";
    cleanups.push(() => {
      if (before === undefined) delete process.env["NODE_TLS_REJECT_UNAUTHORIZED"];
      else process.env["NODE_TLS_REJECT_UNAUTHORIZED"] = before;
    });
    expect(await dial(port, { host: "localhost", tls: {} }).outcome).toBeInstanceOf(Error);
    expect(await dial(port, { host: "localhost", tls: { rejectUnauthorized: false } }).outcome).toBe("open");
    expect(await dial(port, { host: "zk.test", tls: { ca: cert, servername: "localhost" } }).outcome).toBe("open");
  });

  it("presents a client certificate", async () => {
    const port = await listening(createTlsServer({ cert, key, ca: cert, requestCert: true }, echo));
    const dialled = dial(port, { host: "localhost", tls: { ca: cert, cert, key } });
    expect(await dialled.outcome).toBe("open");
    dialled.stream.write(Buffer.from("hello"));
    await eventually(() => dialled.received() === "hello");
  });

  it("fails against a plaintext server that closes the connection", async () => {
    const port = await listening(createServer((socket) => socket.on("data", () => socket.end())));
    expect(await dial(port, { host: "localhost", tls: { ca: cert } }).outcome).toBeInstanceOf(Error);
  });

  it("throws synchronously on a malformed certificate", () => {
    expect(() => dial(1, { tls: { cert: "nonsense", key } })).toThrow(/PEM/);
  });
});

describe("netTransport.resolve()", () => {
  it("returns all addresses of a name, and IP addresses unchanged", async () => {
    const addresses = await netTransport.resolve("localhost");
    expect(addresses.length).toBeGreaterThan(0);
    for (const address of addresses) expect(["127.0.0.1", "::1"]).toContain(address);
    expect(await netTransport.resolve("10.1.2.3")).toEqual(["10.1.2.3"]);
    expect(await netTransport.resolve("fe80::1")).toEqual(["fe80::1"]);
  });
});
