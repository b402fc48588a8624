import { timers } from "@quorate/core/internal";
import { Writer } from "@quorate/protocol";
import type { FaultSettings } from "../faults.ts";
import type { ConnectionHost } from "./connection-host.ts";
import type { ServerStream } from "./server-stream.ts";

interface DelayedWrite {
  /** Undefined marks the end of the stream. */
  readonly bytes: Uint8Array | undefined;
  /** `performance.now()` */
  readonly dueAt: number;
}

/**
 * The outgoing frames of one connection. Frames added in the same turn are sent in one write, in order, after any
 * injected delay.
 */
export class Outbox {
  readonly #stream: ServerStream;
  readonly #faults: FaultSettings;
  readonly #writer = new Writer();
  readonly #delayed: DelayedWrite[] = [];
  #delayedBytes = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isScheduled = false;
  #isOver = false;
  readonly #soon: (run: () => void) => void;
  readonly #onSpace: () => void;
  readonly #flushAll = (): void => {
    this.#isScheduled = false;
    this.flush();
    this.#onSpace();
  };

  /**
   * @param onSpace called after bytes were passed to the stream, which emits no drain event if it accepts them
   *   immediately
   */
  constructor(stream: ServerStream, { faults, soon }: Pick<ConnectionHost, "faults" | "soon">, onSpace: () => void) {
    this.#stream = stream;
    this.#faults = faults;
    this.#soon = soon;
    this.#onSpace = onSpace;
  }

  /** Bytes that the client has not read yet. */
  get queuedBytes(): number {
    return this.#writer.length + this.#delayedBytes + this.#stream.queuedBytes;
  }

  add(write: (writer: Writer) => void): void {
    if (this.#isOver) return;
    this.#writer.frame(() => write(this.#writer));
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#soon(this.#flushAll);
  }

  flush(): void {
    if (this.#isOver) return;
    if (this.#writer.length > 0) this.#send(this.#writer.take());
    this.#pump();
  }

  /** Closes the stream after the queued frames. */
  end(): void {
    this.flush();
    if (this.#isOver) return;
    this.#send(undefined);
    this.#pump();
  }

  close(): void {
    this.#isOver = true;
    timers.clearTimeout(this.#timer);
    this.#stream.destroy();
  }

  #send(bytes: Uint8Array | undefined): void {
    const dueAt = timers.performance.now() + this.#faults.delayMs;
    this.#delayed.push({ bytes, dueAt });
    this.#delayedBytes += bytes?.length ?? 0;
  }

  #pumpDelayed(): void {
    this.#pump();
    this.#onSpace();
  }

  #pump(): void {
    if (this.#faults.isFrozen) return;
    timers.clearTimeout(this.#timer);
    for (let next = this.#delayed[0]; next !== undefined; next = this.#delayed[0]) {
      const waitMs = next.dueAt - timers.performance.now();
      if (waitMs > 0) {
        this.#timer = timers.setTimeout(() => this.#pumpDelayed(), Math.ceil(waitMs));
        return;
      }
      this.#delayed.shift();
      this.#delayedBytes -= next.bytes?.length ?? 0;
      if (next.bytes === undefined) this.#stream.end();
      else this.#stream.write(next.bytes);
    }
  }
}
