import type { ByteStream } from "@quorate/core";
import {
  ConnectRequest,
  ConnectResponse,
  errorName,
  FrameDecoder,
  type Operation,
  type OperationName,
  operations,
  Reader,
  type Reply,
  ReplyHeader,
  RequestHeader,
  WatcherEvent,
  Writer,
  watchEventTypes,
  Xid,
} from "@quorate/protocol";
import { defaultTransport } from "../../../packages/core/src/transport/default-transport.ts";
import { addressOf } from "../../support/network/wire.ts";

/** A frame from the server, or the end of the connection. */
export type ServerFrame =
  | { readonly kind: "event"; readonly type: string; readonly path: string }
  | {
      readonly kind: "reply";
      readonly xid: number;
      readonly zxid: bigint;
      readonly err: number;
      readonly body: Buffer;
    }
  | { readonly kind: "closed" };

const responseTimeoutMs = 10_000;

/** A raw connection. It can send frames that no driver would, and returns the server's frames in order. */
export class RawConnection {
  readonly #stream: ByteStream;
  readonly #decoder = new FrameDecoder();
  readonly #frames: Buffer[] = [];
  #isClosed = false;
  #wake: () => void = () => {};
  /** The last automatically assigned xid. */
  lastXid = 0;
  sessionId = 0n;

  constructor(server: string) {
    const { host, port } = addressOf(server);
    this.#stream = defaultTransport().connect(
      { host, address: host, port, tls: undefined },
      {
        open() {},
        data: (chunk) => {
          this.#decoder.push(chunk, (frame) => this.#frames.push(Buffer.from(frame)));
          this.#wake();
        },
        close: () => this.#end(),
      },
    );
  }

  /**
   * Opens or resumes a session. `bytes` is the response's length, which is shorter for old clients. Undefined if the
   * server disconnects.
   */
  async hello(
    request: Partial<ConnectRequest> = {},
  ): Promise<{ readonly response: ConnectResponse; readonly bytes: number } | undefined> {
    this.write((writer) =>
      ConnectRequest.write(writer, {
        protocolVersion: 0,
        lastZxidSeen: 0n,
        timeOut: 5_000,
        sessionId: 0n,
        passwd: Buffer.alloc(16),
        readOnly: false,
        ...request,
      }),
    );
    const frame = await this.frame();
    if (frame === undefined) return undefined;
    const response = ConnectResponse.read(new Reader(frame));
    this.sessionId = response.sessionId;
    return { response, bytes: frame.length };
  }

  /** Sends one frame. */
  write(body: (writer: Writer) => void): void {
    const writer = new Writer();
    writer.frame(() => body(writer));
    this.writeBytes(writer.take());
  }

  writeBytes(bytes: Uint8Array): void {
    this.#stream.write(bytes);
  }

  /** Sends a request; returns its xid. */
  send(type: number, body: (writer: Writer) => void = () => {}, xid: number = ++this.lastXid): number {
    this.write((writer) => {
      RequestHeader.write(writer, { xid, type });
      body(writer);
    });
    return xid;
  }

  request<Name extends OperationName>(operation: Operation<Name>, xid?: number): number {
    const { type, request } = operations[operation.op];
    return this.send(type, (writer) => request.write(writer, operation), xid);
  }

  async next(): Promise<ServerFrame> {
    const frame = await this.frame();
    if (frame === undefined) return { kind: "closed" };
    const reader = new Reader(frame);
    const { xid, zxid, err } = ReplyHeader.read(reader);
    if (xid !== Xid.notification) return { kind: "reply", xid, zxid, err, body: frame.subarray(16) };
    const { type, path } = WatcherEvent.read(reader);
    return { kind: "event", type: watchEventTypes.get(type) ?? String(type), path };
  }

  /** Reads the next frame, which must be a successful reply to this operation. */
  async reply<Name extends OperationName>(op: Name): Promise<Reply<Name>> {
    const sent = await this.next();
    if (sent.kind !== "reply" || sent.err !== 0)
      throw new Error(`expected a successful reply to ${op}, got ${describeFrame(sent)}`);
    return operations[op].reply.read(new Reader(sent.body));
  }

  async call<Name extends OperationName>(operation: Operation<Name>): Promise<Reply<Name>> {
    this.request(operation);
    return this.reply(operation.op);
  }

  /** Reads frames until the reply to this request, or until the connection closes. */
  async until(xid: number): Promise<readonly ServerFrame[]> {
    const all: ServerFrame[] = [];
    for (;;) {
      const sent = await this.next();
      all.push(sent);
      if (sent.kind === "closed" || (sent.kind === "reply" && sent.xid === xid)) return all;
    }
  }

  close(): void {
    this.#stream.destroy();
    this.#end();
  }

  /** The next frame; undefined once the server has disconnected. Rejects after a timeout. */
  async frame(): Promise<Buffer | undefined> {
    let isLate = false;
    const timer = setTimeout(() => {
      isLate = true;
      this.close();
    }, responseTimeoutMs);
    try {
      while (this.#frames.length === 0 && !this.#isClosed) {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
      if (isLate) throw new Error(`the server sent nothing for ${responseTimeoutMs} ms`);
      return this.#frames.shift();
    } finally {
      clearTimeout(timer);
    }
  }

  #end(): void {
    this.#isClosed = true;
    this.#wake();
  }
}

/** A short description without run-specific values. */
export function describeFrame(sent: ServerFrame): string {
  if (sent.kind === "closed") return "closed";
  if (sent.kind === "event") return `event ${sent.type} ${sent.path}`;
  const result = sent.err === 0 ? `${sent.body.length} bytes` : (errorName(sent.err) ?? String(sent.err));
  return `reply ${sent.xid} ${result}`;
}
