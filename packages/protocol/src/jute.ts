import { EncodingError, ProtocolError, QuorateError } from "./errors.ts";

/** Joins the two halves of a long without arithmetic on bigints, which would allocate. */
const scratch = new DataView(new ArrayBuffer(8));

/**
 * Reads jute's primitive types from one frame. Every read is bounds-checked, so malformed input causes a
 * {@link ProtocolError} and never an out-of-range read or a huge allocation. Bytes after the last field are ignored, as
 * in ZooKeeper, because newer versions append fields to records.
 */
export class Reader {
  readonly #bytes: Buffer;
  #position = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  /** The number of unread bytes. */
  get remaining(): number {
    return this.#bytes.length - this.#position;
  }

  byte(): number {
    return this.#at(this.#advance(1));
  }

  boolean(): boolean {
    return this.byte() !== 0;
  }

  int(): number {
    return this.#int(this.#advance(4));
  }

  long(): bigint {
    const start = this.#advance(8);
    scratch.setInt32(0, this.#int(start));
    scratch.setInt32(4, this.#int(start + 4));
    return scratch.getBigInt64(0);
  }

  /** Returns a copy, so that a small value that the application keeps does not retain a whole network chunk. */
  buffer(): Uint8Array | null {
    const length = this.count();
    if (length === -1) return null;
    const start = this.#advance(length);
    return new Uint8Array(this.#bytes.subarray(start, start + length));
  }

  /** Invalid bytes decode to U+FFFD, as in ZooKeeper, so that one malformed name does not make a listing unreadable. */
  string(): string | null {
    const length = this.count();
    if (length === -1) return null;
    const start = this.#advance(length);
    return decodeText(this.#bytes, start, start + length);
  }

  /**
   * Reads a length prefix: the bytes of a buffer or string, or the elements of a vector. -1 means null. It cannot
   * exceed the remaining bytes, because every element takes at least one.
   */
  count(): number {
    const length = this.int();
    if (length < -1 || length > this.remaining) {
      throw new ProtocolError(`length ${length} does not fit the ${this.remaining} bytes left in the frame`);
    }
    return length;
  }

  #at(position: number): number {
    return this.#bytes[position] as number;
  }

  #int(start: number): number {
    return (this.#at(start) << 24) | (this.#at(start + 1) << 16) | (this.#at(start + 2) << 8) | this.#at(start + 3);
  }

  #advance(size: number): number {
    const start = this.#position;
    if (size > this.#bytes.length - start) {
      throw new ProtocolError(`frame ends ${size - (this.#bytes.length - start)} bytes early`);
    }
    this.#position = start + size;
    return start;
  }
}

const defaultCapacity = 2048;

const noBytes = Buffer.alloc(0);
const noNumbers = new DataView(noBytes.buffer);

/** With less free space than this, `take()` switches to a new buffer. */
const minFreeBytes = 512;

/**
 * Appends jute's primitive types to a growing buffer. One writer collects all frames of a tick, so that they are sent
 * in one socket write. An out-of-range number or a value of the wrong type throws a RangeError or a TypeError, which
 * {@link frame} turns into an {@link EncodingError}.
 */
export class Writer {
  #bytes: Buffer = noBytes;
  /** A DataView of `#bytes`. Its writes are faster than Buffer's. */
  #numbers: DataView = noNumbers;
  /** The offset of the first byte that `take()` has not returned yet. */
  #start = 0;
  #position = 0;
  #openFrames = 0;
  readonly #minCapacity: number;

  /** @param minCapacity the minimum buffer size in bytes, allocated on the first write. Default 2048. */
  constructor(minCapacity: number = defaultCapacity) {
    this.#minCapacity = minCapacity;
  }

  /** Bytes written since the last {@link take}. */
  get length(): number {
    return this.#position - this.#start;
  }

  byte(value: number): void {
    const start = this.#grow(1);
    this.#bytes[start] = value;
  }

  boolean(value: boolean): void {
    this.byte(value ? 1 : 0);
  }

  int(value: number): void {
    // Buffer would write undefined and NaN as 0, and version 0 is not the same as no version.
    if ((value | 0) !== value)
      throw new RangeError(`expected a 32-bit integer, got ${typeof value === "number" ? value : typeof value}`);
    const start = this.#grow(4);
    this.#numbers.setInt32(start, value);
  }

  long(value: bigint): void {
    if (BigInt.asIntN(64, value) !== value) throw new RangeError(`expected a 64-bit integer, got ${value}`);
    const start = this.#grow(8);
    this.#numbers.setBigInt64(start, value);
  }

  buffer(value: Uint8Array | null): void {
    if (value === null) return this.int(-1);
    if (!ArrayBuffer.isView(value)) throw new TypeError(`expected bytes or null, got ${typeof value}`);
    this.int(value.length);
    const start = this.#grow(value.length);
    this.#bytes.set(value, start);
  }

  /** Writes UTF-8. A lone surrogate becomes U+FFFD, so two different strings can encode to the same bytes. */
  string(value: string | null): void {
    if (value === null) return this.int(-1);
    if (typeof value !== "string") throw new TypeError(`expected a string or null, got ${typeof value}`);
    // UTF-8 takes at most three bytes for each UTF-16 unit; the length is filled in once it is known.
    const start = this.#grow(4 + value.length * 3);
    const length = this.#bytes.write(value, start + 4, "utf8");
    this.#numbers.setInt32(start, length);
    this.#position = start + 4 + length;
  }

  /**
   * Writes one length-prefixed frame. If `write` throws, the partial frame is discarded.
   *
   * @throws EncodingError if a value cannot be encoded. A QuorateError from `write` is rethrown unchanged.
   */
  frame(write: () => void): void {
    // Relative to the untaken bytes, because they move when the buffer grows.
    const before = this.length;
    this.#grow(4);
    this.#openFrames++;
    try {
      write();
      this.#numbers.setInt32(this.#start + before, this.length - before - 4);
    } catch (error) {
      this.#position = this.#start + before;
      if (QuorateError.isQuorateError(error)) throw error;
      throw new EncodingError("a value in the request has the wrong type or is out of range", { cause: error });
    } finally {
      this.#openFrames--;
    }
  }

  /**
   * Returns everything written since the last call. That memory is never overwritten, because the socket may still be
   * reading it.
   *
   * @throws EncodingError if called inside `frame()`, because a partial frame must never be sent
   */
  take(): Buffer {
    if (this.#openFrames > 0) throw new EncodingError("a frame is still being written");
    const taken = this.#bytes.subarray(this.#start, this.#position);
    this.#start = this.#position;
    // Drop an enlarged buffer, so that it can be collected as soon as the socket has read it.
    const isGrown = this.#bytes.length > defaultCapacity;
    if (isGrown || this.#bytes.length - this.#position < minFreeBytes) this.#moveTo(noBytes);
    return taken;
  }

  #grow(size: number): number {
    const needed = this.length + size;
    if (this.#position + size > this.#bytes.length) {
      this.#moveTo(Buffer.allocUnsafe(Math.max(needed, this.#bytes.length * 2, this.#minCapacity)));
    }
    const start = this.#position;
    this.#position = start + size;
    return start;
  }

  /** Switches to another buffer, and copies the untaken bytes to it. */
  #moveTo(bytes: Buffer): void {
    bytes.set(this.#bytes.subarray(this.#start, this.#position));
    this.#position -= this.#start;
    this.#start = 0;
    this.#bytes = bytes;
    this.#numbers = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }
}

const replacement = "\ufffd";

/**
 * Decodes a string as ZooKeeper's server writes it: UTF-8 up to U+FFFF, and two three-byte surrogates above that
 * (CESU-8). The server itself reads plain UTF-8, so the Writer writes that, and this function accepts both. Only
 * strings with surrogate pairs or invalid bytes take the slow path.
 */
export function decodeText(bytes: Buffer, start: number, end: number): string {
  const text = bytes.toString("utf8", start, end);
  return text.includes(replacement) ? decodeSurrogates(bytes.subarray(start, end)) : text;
}

/** Turns every pair of surrogates into one four-byte character, then decodes the result. */
function decodeSurrogates(bytes: Buffer): string {
  const joined = Buffer.allocUnsafe(bytes.length);
  let length = 0;
  for (let i = 0; i < bytes.length; ) {
    const high = surrogate(bytes, i);
    const low = surrogate(bytes, i + 3);
    if (high !== undefined && high < 0xdc00 && low !== undefined && low >= 0xdc00) {
      length += joined.write(String.fromCharCode(high, low), length, "utf8");
      i += 6;
    } else {
      joined[length++] = bytes[i++] as number;
    }
  }
  return joined.toString("utf8", 0, length);
}

/** The UTF-16 surrogate in the three bytes at `at`, if they hold one. */
function surrogate(bytes: Buffer, at: number): number | undefined {
  const [first, second = 0, third = 0] = [bytes[at], bytes[at + 1], bytes[at + 2]];
  const isSurrogate = first === 0xed && second >= 0xa0 && second <= 0xbf && third >= 0x80 && third <= 0xbf;
  return isSurrogate ? 0xd000 | ((second & 0x3f) << 6) | (third & 0x3f) : undefined;
}

/** Reads and writes one type in jute's format. */
export interface Codec<T> {
  /** @throws ProtocolError if the bytes do not hold this type. */
  read(reader: Reader): T;
  write(writer: Writer, value: T): void;
}

/** A jute class: named as in ZooKeeper, with its fields in wire order. */
export interface RecordCodec<T> extends Codec<T> {
  readonly name: string;
  readonly fields: Fields<T>;
}

/** The codec of every field of a record. */
export type Fields<T> = { readonly [K in keyof T]: Codec<T[K]> };

/** A list, with the codec of its elements. */
export interface VectorCodec<T> extends Codec<readonly T[]> {
  readonly element: Codec<T>;
}

/**
 * Builds a record's codec from the codecs of its fields. The most common records pass their own `read`, because an
 * object literal is twice as fast as the generic loop.
 */
export function record<T extends object>(
  name: string,
  fields: Fields<T>,
  read?: (reader: Reader) => T,
): RecordCodec<T> {
  const entries = Object.entries(fields).map(([key, codec]) => ({ key, codec })) as FieldEntry<T>[];
  return {
    name,
    fields,
    read:
      read ??
      ((reader) => {
        const value = {} as T;
        for (const { key, codec } of entries) value[key] = codec.read(reader);
        return value;
      }),
    write(writer, value) {
      for (const { key, codec } of entries) codec.write(writer, value[key]);
    },
  };
}

interface FieldEntry<T> {
  readonly key: keyof T;
  readonly codec: Codec<T[keyof T]>;
}

/** 32 bits, signed. */
export const int: Codec<number> = {
  read: (reader) => reader.int(),
  write: (writer, value) => writer.int(value),
};

/** 64 bits, signed. */
export const long: Codec<bigint> = {
  read: (reader) => reader.long(),
  write: (writer, value) => writer.long(value),
};

/** One byte; every value but 0 reads as true. */
export const boolean: Codec<boolean> = {
  read: (reader) => reader.boolean(),
  write: (writer, value) => writer.boolean(value),
};

/** A boolean that peers older than 3.4 omit. It then reads as false. */
export const trailingBoolean: Codec<boolean> = {
  read: (reader) => reader.remaining > 0 && reader.boolean(),
  write: (writer, value) => writer.boolean(value),
};

/** Bytes, or null: ZooKeeper distinguishes the two in a znode's data. */
export const buffer: Codec<Uint8Array | null> = {
  read: (reader) => reader.buffer(),
  write: (writer, value) => writer.buffer(value),
};

/** A string that ZooKeeper always provides. A null on the wire reads as empty. */
export const string: Codec<string> = {
  read: (reader) => reader.string() ?? "",
  write: (writer, value) => writer.string(value),
};

/** A string for which null and empty have different meanings. */
export const nullableString: Codec<string | null> = {
  read: (reader) => reader.string(),
  write: (writer, value) => writer.string(value),
};

/**
 * A vector. A null on the wire reads as empty. Each element takes at least one byte, which limits a malicious count.
 */
export function vector<T>(element: Codec<T>): VectorCodec<T> {
  return {
    element,
    read(reader) {
      const count = reader.count();
      const values: T[] = [];
      for (let i = 0; i < count; i++) values.push(element.read(reader));
      return values;
    },
    write(writer, values) {
      writer.int(values.length);
      for (const value of values) element.write(writer, value);
    },
  };
}

/** An empty body, for requests and replies that consist of a header only. */
export const nothing: Codec<object> = {
  read: () => ({}),
  write: () => {},
};
