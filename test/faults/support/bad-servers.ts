import { createServer, type Socket } from "node:net";
import { FaultProxy } from "@quorate/testing";
import { refusingPort } from "../../support/network/refusing-port.ts";

export type Fault =
  | "closed port"
  | "resets"
  | "hangs up"
  | "black hole"
  | "HTTP"
  | "random bytes"
  | "half a frame"
  | "huge length"
  | "negative length"
  | "TLS alert"
  | "empty frames"
  | "no such host";

/** The faults whose servers accept connections. */
type ListeningFault = Exclude<Fault, "closed port" | "resets" | "no such host">;

/** The bytes that each server responds with. Undefined means that it closes the connection. */
const responses: Readonly<Record<ListeningFault, Buffer | undefined>> = {
  "hangs up": undefined,
  "black hole": Buffer.alloc(0),
  HTTP: Buffer.from("HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n"),
  "random bytes": Buffer.from(
    "00000025deadbeef0badcafe8badf00d00ff00ff00ff00ffcafebabe1234567890abcdef0123456789",
    "hex",
  ),
  "half a frame": Buffer.from("000000250000000000000fa0", "hex"),
  "huge length": Buffer.from("7fffffff00000000", "hex"),
  "negative length": Buffer.from("ffffffff00000000", "hex"),
  "TLS alert": Buffer.from("15030300020228", "hex"),
  "empty frames": Buffer.alloc(64),
};

/** A set of broken servers, one per fault, each with its own address. */
export class BadServers implements AsyncDisposable {
  readonly addresses: ReadonlyMap<Fault, string>;
  readonly #open: readonly AsyncDisposable[];
  readonly #sockets: ReadonlySet<Socket>;

  private constructor(addresses: Map<Fault, string>, open: AsyncDisposable[], sockets: Set<Socket>) {
    this.addresses = addresses;
    this.#open = open;
    this.#sockets = sockets;
  }

  static async start(): Promise<BadServers> {
    const closed = await refusingPort();
    const addresses = new Map<Fault, string>([
      ["no such host", "no-such-host.invalid:2181"],
      ["closed port", closed.connectString],
    ]);
    const open: AsyncDisposable[] = [closed];
    const sockets = new Set<Socket>();
    const target = { host: "127.0.0.1", port: closed.port };
    const resets = await FaultProxy.listen({ target });
    resets.mode = "refuse";
    open.push(resets);
    addresses.set("resets", resets.connectString);
    for (const fault of Object.keys(responses) as ListeningFault[]) {
      const server = createServer((socket) => {
        sockets.add(socket);
        socket.on("error", () => {}).on("close", () => sockets.delete(socket));
        socket.on("data", () => respond(socket, responses[fault]));
      });
      await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
      open.push(server);
      const address = server.address();
      if (typeof address === "object" && address !== null) addresses.set(fault, `127.0.0.1:${address.port}`);
    }
    return new BadServers(addresses, open, sockets);
  }

  /** The connect string of all the servers. */
  get connectString(): string {
    return [...this.addresses.values()].join(",");
  }

  address(fault: Fault): string {
    return this.addresses.get(fault) ?? "";
  }

  /** The number of open connections. */
  get liveConnections(): number {
    return this.#open.reduce(
      (sum, server) => sum + (server instanceof FaultProxy ? server.stats().liveConnections : 0),
      this.#sockets.size,
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    for (const server of this.#open) await server[Symbol.asyncDispose]();
  }
}

function respond(socket: Socket, bytes: Buffer | undefined): void {
  if (bytes === undefined) socket.end();
  else socket.write(bytes);
}
