import { connect, type Socket } from "node:net";
import { realTimers } from "@quorate/core/internal";
import type { Traffic } from "./traffic.ts";

/** The target of a proxy's connections. */
export interface ProxyTarget {
  readonly host: string;
  readonly port: number;
}

/** The proxy's settings and callbacks for one connection. */
export interface ConnectionContext {
  target(): ProxyTarget | Promise<ProxyTarget>;
  /** How long to retry a connection that the server refuses. */
  readonly dialRetryMs: number;
  /** Maps a chunk from the client to the bytes to forward. */
  rewrite(piece: Buffer): Buffer;
  delayMs(): number;
  isBlackhole(): boolean;
  /** Called once, when both ends of the connection are gone. */
  onClosed(connection: ProxiedConnection): void;
}

const redialIntervalMs = 20;

/** A client connection and its upstream connection to the server. */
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
    // A `close` event follows every error and closes the other side.
    client.on("error", () => {});
    client.on("close", () => this.#onSocketClosed());
    if (context.isBlackhole()) this.#swallowAll();
    else void this.#dial();
  }

  /** Whether the proxy has discarded bytes, which corrupts the rest of the stream. */
  get hasLostBytes(): boolean {
    return this.#hasLostBytes;
  }

  /** Destroys both sides now. */
  cut(): void {
    this.#client.destroy();
    this.#server?.destroy();
  }

  /** Acts as an unresponsive server: reads and discards the client's bytes. */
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

/** The callbacks that control a pipe. */
interface PipeHooks {
  /** The delay of a chunk, in milliseconds. */
  delayMs(): number;
  /** Whether to discard chunks. Checked on arrival, and again when a delayed chunk is due. */
  swallows(): boolean;
  /** Called when a chunk is discarded. */
  onLoss(): void;
  /** Returns the part of the chunk to forward. `isLast` closes the pipe after it. */
  filter(chunk: Buffer): { readonly pass: Buffer; readonly isLast: boolean };
}

type QueuedChunk =
  | { readonly kind: "bytes"; readonly bytes: Buffer; readonly dueAtMs: number }
  /** The source has half-closed (`end`) or closed (`close`). */
  | { readonly kind: "end" | "close"; readonly dueAtMs: number };

/** The pipe pauses the source once it has buffered this many bytes. */
const highWaterBytes = 256 * 1024;

/**
 * One direction of a proxied connection. It delays chunks without reordering them, and propagates backpressure to the
 * source.
 */
class Pipe {
  readonly #source: Socket;
  readonly #sink: Socket;
  readonly #hooks: PipeHooks;
  #queue: QueuedChunk[] = [];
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
    // Keep reading, or the end of the source would go unnoticed.
    this.#source.resume();
  }

  /** A chunk also waits for earlier chunks, so changing the delay cannot reorder them. */
  #due(): number {
    return realTimers.performance.now() + this.#hooks.delayMs();
  }

  #enqueue(piece: QueuedChunk): void {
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

  #deliver(piece: QueuedChunk): void {
    if (piece.kind === "bytes") this.#queuedBytes -= piece.bytes.length;
    if (this.#hooks.swallows()) return this.#hooks.onLoss();
    if (piece.kind === "bytes") this.#sink.write(piece.bytes);
    else if (piece.kind === "end") this.#sink.end();
    else this.#sink.destroySoon();
  }
}
