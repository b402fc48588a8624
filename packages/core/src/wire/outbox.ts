import { type Operation, operations, Writer } from "@quorate/protocol";
import { now } from "../time/clock.ts";
import { timers } from "../time/timers.ts";
import type { ByteStream } from "../transport/transport.ts";
import { requestTooLargeError } from "./connection-errors.ts";

/** The requests of one write, which share a send time. */
export interface Batch {
  /** `performance.now()` of the write; undefined until then. */
  sentAt: number | undefined;
  /** The number of requests, excluding control frames. */
  requests: number;
}

const prefixBytes = 4;

/**
 * The maximum number of requests in flight; further ones wait in the outbox. A response only proves that the session
 * was alive when its request was sent, and the server responds to pings in order. After a burst of thousands of
 * requests, no response would confirm the session in time. The server does not process more concurrently either
 * (zookeeper.globalOutstandingLimit).
 */
const maxInFlight = 1000;
/** The maximum number of requests in one write. */
const batchSize = 250;

/** A complete batch that is waiting for room in the in-flight window. */
interface SealedBatch {
  readonly batch: Batch;
  readonly bytes: Buffer;
}

/**
 * Collects frames and writes them to the stream together at the end of the tick. By then the continuations of all
 * replies decoded from one chunk have run, so their requests share the write.
 */
export class Outbox {
  readonly #stream: ByteStream;
  readonly maxRequestBytes: number;
  readonly #writer = new Writer();
  readonly #flushAtTickEnd = (): void => this.flush();
  #batch: Batch = emptyBatch();
  readonly #sealed: SealedBatch[] = [];
  #sealedBytes = 0;
  #inFlight = 0;
  #scheduled = false;
  #closed = false;
  #lastSentAt = timers.performance.now();

  constructor(stream: ByteStream, maxRequestBytes: number) {
    this.#stream = stream;
    this.maxRequestBytes = maxRequestBytes;
  }

  /**
   * `performance.now()` of the last write, or the current time while batches are held back. No ping is needed then: it
   * would only queue up after them, and the next response confirms the session anyway.
   */
  get lastSentAt(): number {
    return this.#sealed.length > 0 ? timers.performance.now() : this.#lastSentAt;
  }

  /** The batch that the next frame joins. */
  get batch(): Batch {
    return this.#batch;
  }

  /** Bytes that the operating system has not accepted yet. */
  get queuedBytes(): number {
    return this.#writer.length + this.#sealedBytes + this.#stream.queuedBytes;
  }

  /** @throws TooLargeError, or EncodingError if a value is invalid for its type; nothing is sent in either case */
  add(xid: number, operation: Operation): void {
    const writer = this.#writer;
    const { type, request } = operations[operation.op];
    const start = writer.length + prefixBytes;
    writer.frame(() => {
      writer.int(xid);
      writer.int(type);
      request.write(writer, operation as never);
      const bytes = writer.length - start;
      if (bytes > this.maxRequestBytes) throw requestTooLargeError(operation, bytes, this.maxRequestBytes);
    });
    if (++this.#batch.requests === batchSize) this.#seal();
    this.#schedule();
  }

  /** Adds a control frame, without a size check: control frames are small, or already split by the caller. */
  addControl(write: (writer: Writer) => void): void {
    this.#writer.frame(() => write(this.#writer));
    this.#schedule();
  }

  /** Call once for the response to each request. */
  responseReceived(): void {
    this.#inFlight--;
    if (this.#sealed.length > 0) this.#send();
  }

  flush(): void {
    this.#scheduled = false;
    if (this.#writer.length > 0) this.#seal();
    this.#send();
  }

  /** Drops all frames that have not been written yet. */
  close(): void {
    this.#closed = true;
  }

  #seal(): void {
    const sealed = { batch: this.#batch, bytes: this.#writer.take() };
    this.#sealed.push(sealed);
    this.#sealedBytes += sealed.bytes.length;
    this.#batch = emptyBatch();
  }

  #send(): void {
    for (let sealed = this.#sealed[0]; sealed !== undefined; sealed = this.#sealed[0]) {
      if (this.#inFlight + sealed.batch.requests > maxInFlight) return;
      this.#sealed.shift();
      this.#inFlight += sealed.batch.requests;
      this.#sealedBytes -= sealed.bytes.length;
      this.#write(sealed);
    }
  }

  #write({ batch, bytes }: SealedBatch): void {
    if (this.#closed) return;
    this.#lastSentAt = now();
    batch.sentAt = this.#lastSentAt;
    this.#stream.write(bytes);
  }

  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    timers.nextTick(this.#flushAtTickEnd);
  }
}

function emptyBatch(): Batch {
  return { sentAt: undefined, requests: 0 };
}
