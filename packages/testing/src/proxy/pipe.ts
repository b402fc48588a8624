import type { Socket } from "node:net";
import { realTimers } from "@quorate/core/internal";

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
