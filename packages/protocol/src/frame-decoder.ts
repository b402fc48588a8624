import { ProtocolError } from "./errors.ts";

/** The default frame size limit: 64 MiB, far above any reasonable znode or listing. */
export const defaultMaxFrameBytes: number = 64 * 1024 * 1024;

const prefixBytes = 4;
/** A frame up to this size is allocated in full immediately. A larger one grows as its bytes arrive. */
const trustedBytes: number = prefixBytes + 1024 * 1024;

/**
 * Splits a byte stream, in chunks of any size, into length-prefixed frames. A frame that is contained in one chunk is
 * returned as a view. A frame that spans chunks is buffered: up to 1 MiB it is copied once, and a larger one at most
 * three times, in a buffer that doubles. The work is therefore linear in the bytes received, and a malicious length
 * prefix alone allocates at most 1 MiB.
 */
export class FrameDecoder {
  readonly #maxFrameBytes: number;
  /** The prefix and body of the unfinished frame. */
  #partial: Buffer = Buffer.allocUnsafe(prefixBytes);
  #collected = 0;

  /** @param options `maxFrameBytes` is the largest accepted frame. Default 64 MiB. */
  constructor(options: { readonly maxFrameBytes?: number } = {}) {
    this.#maxFrameBytes = options.maxFrameBytes ?? defaultMaxFrameBytes;
  }

  /**
   * Calls `onFrame` for each frame that this chunk completes, in order and without the length prefix. A frame's bytes
   * are valid only during the call. After an exception, including one from `onFrame`, the decoder is unusable.
   *
   * @throws ProtocolError if a length is negative or exceeds the limit
   */
  push(chunk: Uint8Array, onFrame: (frame: Buffer) => void): void {
    const bytes = Buffer.isBuffer(chunk) ? chunk : Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength);
    let start = 0;
    while (start < bytes.length) {
      const whole = this.#collected === 0 ? this.#wholeFrame(bytes, start) : undefined;
      if (whole === undefined) {
        start = this.#collect(bytes, start, onFrame);
      } else {
        start += prefixBytes + whole.length;
        onFrame(whole);
      }
    }
  }

  #wholeFrame(bytes: Buffer, start: number): Buffer | undefined {
    const body = start + prefixBytes;
    if (body > bytes.length) return undefined;
    const end = body + this.#checkedLength(bytes.readInt32BE(start));
    return end > bytes.length ? undefined : bytes.subarray(body, end);
  }

  /** Buffers the next part of a frame, first its prefix and then its body. Returns the new position in the chunk. */
  #collect(bytes: Buffer, start: number, onFrame: (frame: Buffer) => void): number {
    const isPrefix = this.#collected < prefixBytes;
    const needed = isPrefix ? prefixBytes : this.#needed();
    const end = Math.min(bytes.length, start + needed - this.#collected);
    this.#append(bytes.subarray(start, end), needed);
    if (this.#collected === needed && (!isPrefix || this.#needed() === prefixBytes)) {
      const frame = this.#partial.subarray(prefixBytes, needed);
      this.#partial = Buffer.allocUnsafe(prefixBytes);
      this.#collected = 0;
      onFrame(frame);
    }
    return end;
  }

  /** The size of the unfinished frame, including its prefix. */
  #needed(): number {
    return prefixBytes + this.#checkedLength(this.#partial.readInt32BE(0));
  }

  #append(bytes: Buffer, needed: number): void {
    const collected = this.#collected + bytes.length;
    if (collected > this.#partial.length) {
      const capacity = Math.min(needed, Math.max(collected, 2 * this.#partial.length, trustedBytes));
      const grown = Buffer.allocUnsafe(capacity);
      grown.set(this.#partial.subarray(0, this.#collected));
      this.#partial = grown;
    }
    this.#partial.set(bytes, this.#collected);
    this.#collected = collected;
  }

  #checkedLength(length: number): number {
    if (length < 0 || length > this.#maxFrameBytes) {
      throw new ProtocolError(`frame length ${length} is outside 0..${this.#maxFrameBytes}`);
    }
    return length;
  }
}
