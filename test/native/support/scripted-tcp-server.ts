import { createServer, type Server, type Socket } from "node:net";
import { ConnectRequest, ConnectResponse, FrameDecoder, OpCode, Reader, Writer } from "@quorate/protocol";

/** Sends a response with an arbitrary xid, error code and body. */
export type Reply = (xid: number, errorCode?: number, body?: Uint8Array) => void;

export interface ReceivedRequest {
  readonly xid: number;
  /** The opcode. */
  readonly type: number;
  readonly reply: Reply;
  readonly socket: Socket;
}

export interface ScriptOptions {
  /** The timeout granted to every session. Default 6,000. */
  readonly sessionTimeoutMs?: number;
  readonly respond: (request: ReceivedRequest) => void;
}

/** The encoded size of a stat. */
const statBytes = 68;

/** A fake server that handles the handshake and the version probe, and leaves all other responses to the test. */
export class ScriptedTcpServer implements AsyncDisposable {
  /** The ConnectRequest of every connection. */
  readonly handshakes: ConnectRequest[] = [];
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #zxid = 1n;

  private constructor(server: Server) {
    this.#server = server;
  }

  static async start(options: ScriptOptions): Promise<ScriptedTcpServer> {
    const server = createServer();
    const scripted = new ScriptedTcpServer(server);
    server.on("connection", (socket) => scripted.#serve(socket, options));
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    return scripted;
  }

  get connectString(): string {
    const address = this.#server.address();
    return typeof address === "object" && address !== null ? `127.0.0.1:${address.port}` : "";
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #serve(socket: Socket, { sessionTimeoutMs: timeOut = 6000, respond }: ScriptOptions): void {
    this.#sockets.add(socket);
    socket.on("error", () => {}).on("close", () => this.#sockets.delete(socket));
    const decoder = new FrameDecoder();
    const write = (fill: (writer: Writer) => void): void => {
      const writer = new Writer();
      writer.frame(() => fill(writer));
      socket.write(writer.take());
    };
    const reply: Reply = (xid, errorCode = 0, body = new Uint8Array(0)) => {
      const head = Buffer.alloc(20);
      head.writeInt32BE(16 + body.length, 0);
      head.writeInt32BE(xid, 4);
      head.writeBigInt64BE(this.#zxid++, 8);
      head.writeInt32BE(errorCode, 16);
      socket.write(Buffer.concat([head, body]));
    };
    let isOpen = false;
    const onFrame = (frame: Buffer): void => {
      const reader = new Reader(frame);
      if (!isOpen) {
        isOpen = true;
        const request = ConnectRequest.read(reader);
        this.handshakes.push(request);
        const sessionId = request.sessionId === 0n ? 0x1234n : request.sessionId;
        const response = { protocolVersion: 0, timeOut, sessionId, passwd: Buffer.alloc(16, 7), readOnly: false };
        write((writer) => ConnectResponse.write(writer, response));
        return;
      }
      const [xid, type] = [reader.int(), reader.int()];
      // The driver's probe for version 3.5 or newer.
      if (type === OpCode.exists && reader.string() === "/zookeeper/config") reply(xid, 0, new Uint8Array(statBytes));
      else respond({ xid, type, reply, socket });
    };
    socket.on("data", (chunk) => decoder.push(chunk, onFrame));
  }
}
