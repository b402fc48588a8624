import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";

const headBytes = 12;
const srv = 33;

/** A DNS server on loopback that responds to SRV queries. */
export class DnsServer implements AsyncDisposable {
  /** The `host:port` of each server, by service name. Any other name gets NXDOMAIN. */
  readonly services = new Map<string, readonly string[]>();
  readonly #socket: Socket;

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on("message", (question, { port, address }) => socket.send(this.#respond(question), port, address));
  }

  static async start(): Promise<DnsServer> {
    const socket = createSocket("udp4").bind(0, "127.0.0.1");
    await once(socket, "listening");
    return new DnsServer(socket);
  }

  /** The address in the format of `dns.setServers()`. */
  get address(): string {
    return `127.0.0.1:${this.#socket.address().port}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#socket.close();
    await once(this.#socket, "close");
  }

  #respond(message: Buffer): Buffer {
    const end = message.indexOf(0, headBytes) + 5;
    const question = message.subarray(headBytes, end);
    const servers = this.services.get(nameIn(question));
    const head = Buffer.from(message.subarray(0, headBytes));
    // The response flags. Code 3 is NXDOMAIN.
    head.writeUInt16BE(servers === undefined ? 0x8183 : 0x8180, 2);
    head.writeUInt16BE(servers?.length ?? 0, 6);
    head.writeUInt32BE(0, 8);
    return Buffer.concat([head, question, ...(servers ?? []).map(record)]);
  }
}

function nameIn(question: Buffer): string {
  const labels: string[] = [];
  for (let at = 0; question[at] !== 0; at += 1 + (question[at] ?? 0)) {
    labels.push(question.toString("latin1", at + 1, at + 1 + (question[at] ?? 0)));
  }
  return labels.join(".");
}

function record(server: string): Buffer {
  const [host = "", port] = server.split(":");
  const target = Buffer.concat([
    ...host.split(".").map((label) => Buffer.from([label.length, ...Buffer.from(label)])),
    Buffer.alloc(1),
  ]);
  const head = Buffer.alloc(18);
  // A pointer to the name in the question.
  head.writeUInt16BE(0xc000 + headBytes, 0);
  head.writeUInt16BE(srv, 2);
  head.writeUInt16BE(1, 4);
  head.writeUInt16BE(6 + target.length, 10);
  head.writeUInt16BE(Number(port), 16);
  return Buffer.concat([head, target]);
}
