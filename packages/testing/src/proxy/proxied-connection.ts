import { connect, type Socket } from "node:net";
import { realTimers } from "@quorate/core/internal";
import type { Traffic } from "./traffic.ts";

/** The target of a proxy's connections. */
export interface ProxyTarget {
  readonly host: string;
  readonly port: number;
}

/** The proxy of a connection, as the connection sees it. */
export interface ConnectionContext {
  target(): ProxyTarget | Promise<ProxyTarget>;
  /** How long to retry a connection that the server refuses. */
  readonly dialRetryMs: number;
  /** Returns the bytes for the server in place of a piece from the client. */
  rewrite(piece: Buffer): Buffer;
  delayMs(): number;
  isBlackhole(): boolean;
  /** Called once, when both ends of the connection are gone. */
  onClosed(connection: ProxiedConnection): void;
}

const redialIntervalMs = 20;

/** A client's connection, with the proxy's connection to the server for it. */
export class ProxiedConnection {
  readonly #client: Socket;
  readonly #context: ConnectionContext;
  readonly #traffic: Traffic | undefined;
  #server: Socket | undefined;
  #hasLostBytes = false;

  constructor(client: Socket, traffic: Traffic | undefined, context: ConnectionContext) {
    this.#client = client;
    this.#traffic = traffic;
    this.#context = context;
    // The `close` that follows an error tells the other side.
    client.on("error", () => {});
    client.on("close", () => this.#onSocketClosed());
    if (context.isBlackhole()) this.#swallowAll();
    else void this.#dial();
  }

  /** Whether the proxy has swallowed bytes, so that neither side could make sense of the next ones. */
  get hasLostBytes(): boolean {
    return this.#hasLostBytes;
  }

  /** Destroys both sides now. */
  cut(): void {
    this.#client.destroy();
    this.#server?.destroy();
  }

  /** Plays a server that accepts and does nothing: it reads, so that the client's bytes vanish. */
  #swallowAll(): void {
    this.#hasLostBytes = true;
    this.#client.resume();
  }

  async #dial(): Promise<void> {
    const deadlineMs = realTimers.performance.now() + this.#context.dialRetryMs;
    for (;;) {
      if (this.#client.destroyed) return;
      const server = await this.#tryDial();
      if (this.#client.destroyed) {
        server?.destroy();
        return;
      }
      if (server !== undefined) return this.#join(server);
      if (this.#context.isBlackhole()) return this.#swallowAll();
      if (realTimers.performance.now() >= deadlineMs) {
        this.#client.resetAndDestroy();
        return;
      }
      await new Promise<void>((resolve) => realTimers.setTimeout(resolve, redialIntervalMs));
    }
  }

  /** Connects to the server; undefined if that fails. */
  async #tryDial(): Promise<Socket | undefined> {
    try {
      const target = await this.#context.target();
      const server = connect({ ...target, allowHalfOpen: true, noDelay: true });
      this.#server = server;
      server.on("close", () => this.#onSocketClosed());
      return await new Promise((resolve) => {
        server.once("connect", () => resolve(server));
        server.on("error", () => resolve(undefined));
      });
    } catch {
      return undefined;
    }
  }

  #join(server: Socket): void {
    const shared: Omit<PipeHooks, "filter"> = {
      delayMs: () => this.#context.delayMs(),
      swallows: () => this.#context.isBlackhole(),
      onLoss: () => {
        this.#hasLostBytes = true;
      },
    };
    new Pipe(this.#client, server, {
      ...shared,
      filter: (chunk) => {
        const pass = this.#context.rewrite(chunk);
        this.#traffic?.request(pass);
        return { pass, isLast: false };
      },
    });
    new Pipe(server, this.#client, {
      ...shared,
      filter: (chunk) => {
        const { pass, cut } = this.#traffic?.reply(chunk) ?? { pass: chunk, cut: false };
        if (cut) server.destroy();
        return { pass, isLast: cut };
      },
    });
  }

  #onSocketClosed(): void {
    if (!this.#client.destroyed || this.#server?.destroyed === false) return;
    this.#traffic?.end();
    this.#context.onClosed(this);
  }
}

/** The owner of a pipe decides about every piece with these. */
export interface PipeHooks {
  /** Delay of a piece, milliseconds. */
  delayMs(): number;
  /** Whether arriving pieces vanish. The pipe asks again when a delayed piece is due. */
  swallows(): boolean;
  /** A piece has vanished. */
  onLoss(): void;
  /** Returns the part of the chunk that goes on; `isLast` ends the pipe after it. */
  filter(chunk: Buffer): { readonly pass: Buffer; readonly isLast: boolean };
}

type Piece =
  | { readonly kind: "bytes"; readonly bytes: Buffer; readonly dueAtMs: number }
  /** The source has sent its end (`end`), or is gone altogether (`close`). */
  | { readonly kind: "end" | "close"; readonly dueAtMs: number };

/** The pipe holds this many bytes before it asks the source to wait. */
const highWaterBytes = 256 * 1024;

/** One direction of a proxied connection: keeps order, holds pieces for the delay, and passes the sink's backpressure to the source. */
export class Pipe {
  readonly #source: Socket;
  readonly #sink: Socket;
  readonly #hooks: PipeHooks;
  #queue: Piece[] = [];
  #queuedBytes = 0;
  #timer: NodeJS.Timeout | undefined;
  #isEnded = false;

  constructor(source: Socket, sink: Socket, hooks: PipeHooks) {
    this.#source = source;
    this.#sink = sink;
    this.#hooks = hooks;
    source.on("data", (chunk: Buffer) => this.#receive(chunk));
    source.on("end", () => this.#enqueue({ kind: "end", dueAtMs: this.#due() }));
    source.on("close", () => this.#enqueue({ kind: "close", dueAtMs: this.#due() }));
    sink.on("drain", () => this.#flush());
    sink.on("close", () => this.#forgetQueue());
  }

  #receive(chunk: Buffer): void {
    if (this.#isEnded) return;
    if (this.#hooks.swallows()) return this.#hooks.onLoss();
    const { pass, isLast } = this.#hooks.filter(chunk);
    if (pass.length > 0) this.#enqueue({ kind: "bytes", bytes: pass, dueAtMs: this.#due() });
    if (isLast) this.#enqueue({ kind: "close", dueAtMs: this.#due() });
    this.#isEnded ||= isLast;
  }

  #forgetQueue(): void {
    this.#isEnded = true;
    realTimers.clearTimeout(this.#timer);
    this.#queue = [];
    this.#queuedBytes = 0;
    // Reads on, because otherwise nobody would notice the end of the source.
    this.#source.resume();
  }

  /** A piece waits for those before it, so the order stays the same with any delays. */
  #due(): number {
    return realTimers.performance.now() + this.#hooks.delayMs();
  }

  #enqueue(piece: Piece): void {
    if (this.#isEnded) return;
    this.#queue.push(piece);
    if (piece.kind === "bytes") this.#queuedBytes += piece.bytes.length;
    this.#flush();
  }

  #flush(): void {
    realTimers.clearTimeout(this.#timer);
    for (;;) {
      const next = this.#queue[0];
      if (next === undefined || this.#sink.writableNeedDrain) break;
      const waitMs = next.dueAtMs - realTimers.performance.now();
      if (waitMs > 0) {
        this.#timer = realTimers.setTimeout(() => this.#flush(), Math.ceil(waitMs));
        break;
      }
      this.#queue.shift();
      this.#deliver(next);
    }
    const isFull = this.#queuedBytes >= highWaterBytes || (this.#queue.length > 0 && this.#sink.writableNeedDrain);
    if (isFull) this.#source.pause();
    else this.#source.resume();
  }

  #deliver(piece: Piece): void {
    if (piece.kind === "bytes") this.#queuedBytes -= piece.bytes.length;
    if (this.#hooks.swallows()) return this.#hooks.onLoss();
    if (piece.kind === "bytes") this.#sink.write(piece.bytes);
    else if (piece.kind === "end") this.#sink.end();
    else this.#sink.destroySoon();
  }
}
