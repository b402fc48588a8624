import { QuorateError } from "@quorate/core";

/**
 * How a counter's value is stored:
 *
 * - `int64`: 8 bytes, big-endian, like Curator's `DistributedAtomicLong`.
 * - `int32`: 4 bytes, big-endian, like Curator's `DistributedAtomicInteger` and `SharedCount`, and kazoo's `Counter`
 *   with `support_curator`.
 * - `text`: decimal digits, like kazoo's `Counter`; limited to 64 bits.
 */
export type CounterLayout = "int64" | "int32" | "text";

interface CounterContext {
  readonly op: string;
  readonly path: string;
}

/** The eight bytes of a lower number are never all digits. */
export const highCounter: bigint = 3n * 10n ** 18n;

const widths: Readonly<Record<CounterLayout, 32 | 64>> = { int64: 64, int32: 32, text: 64 };

export function isCounterLayout(name: unknown): name is CounterLayout {
  return typeof name === "string" && Object.hasOwn(widths, name);
}

/** Converts signed integers to and from bytes in one layout. */
export class NumberLayout {
  readonly name: CounterLayout;
  readonly bits: 32 | 64;
  /** False if the user has chosen the layout, or this counter has itself written a number that may look like digits. */
  #rejectsDigits: boolean;

  /** @param name undefined if the user has not chosen a layout */
  constructor(name: CounterLayout | undefined) {
    this.name = name ?? "int64";
    this.bits = widths[this.name];
    this.#rejectsDigits = name === undefined;
  }

  fits(value: bigint): boolean {
    return BigInt.asIntN(this.bits, value) === value;
  }

  /** @throws CounterDataError */
  decode(data: Uint8Array, context: CounterContext): bigint {
    // As a binary number, eight digits are above 3 * 10^18, which hardly any counter reaches.
    if (this.#rejectsDigits && data.length === 8 && this.#fromDigits(data) !== undefined) {
      throw new CounterDigitsError(
        `${context.op} ${context.path}: expected a number in the int64 layout, got decimal digits; use a counter with layout: "text", or with layout: "int64" for a binary number above 3 * 10^18`,
        context,
      );
    }
    const number = this.name === "text" ? this.#fromDigits(data) : this.#fromBytes(data);
    if (number !== undefined) return number;
    throw new CounterDataError(
      `${context.op} ${context.path}: expected a number in the ${this.name} layout, got ${data.length} bytes of other data`,
      context,
    );
  }

  encode(value: bigint): Uint8Array {
    if (value >= highCounter) this.#rejectsDigits = false;
    if (this.name === "text") return Buffer.from(String(value));
    const data = new Uint8Array(this.bits / 8);
    const view = new DataView(data.buffer);
    if (this.bits === 64) view.setBigInt64(0, value);
    else view.setInt32(0, Number(value));
    return data;
  }

  /** @throws CounterOverflowError */
  checked(value: bigint, context: CounterContext): bigint {
    if (this.fits(value)) return value;
    throw new CounterOverflowError(
      `${context.op} ${context.path}: the result overflows a signed ${this.bits}-bit integer`,
      context,
    );
  }

  #fromBytes(data: Uint8Array): bigint | undefined {
    if (data.length * 8 !== this.bits) return undefined;
    const view = new DataView(data.buffer, data.byteOffset, data.byteLength);
    return this.bits === 64 ? view.getBigInt64(0) : BigInt(view.getInt32(0));
  }

  #fromDigits(data: Uint8Array): bigint | undefined {
    // Nearly every binary number starts with a zero byte, and needs no string.
    if (data[0] === 0) return undefined;
    // A longer string cannot fit in 64 bits, so it is not parsed.
    const digits = data.length > 20 ? "" : Buffer.from(data).toString("latin1");
    const number = /^-?\d+$/.test(digits) ? BigInt(digits) : undefined;
    return number !== undefined && this.fits(number) ? number : undefined;
  }
}

/** The result would overflow the counter's layout. Nothing was written. */
export class CounterOverflowError extends QuorateError {
  static override readonly name: string = "CounterOverflowError";
  readonly code = "COUNTER_OVERFLOW";
}

/** The znode's data is not a number in the counter's layout. */
export class CounterDataError extends QuorateError {
  static override readonly name: string = "CounterDataError";
  readonly code = "COUNTER_DATA";
}

/** The znode's eight bytes are all digits, so they may be a text counter. */
export class CounterDigitsError extends CounterDataError {}
