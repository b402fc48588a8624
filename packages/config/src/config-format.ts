import { type DecodedSize, type DecodeResult, isPromise, type MaybePromise } from "@quorate/core/internal";
import { Format } from "@quorate/core/recipe";
import { recordOrigins } from "@quorate/document";
import { type ConfigCodec } from "./codecs.ts";

/** A format that records the origins of the instances in its values. */
export class ConfigFormat<Value> extends Format<Value> {
  /** The codec's warning for stored data that `decode()` has seen, so that logging it needs no second parse. */
  readonly warnings: WeakMap<Uint8Array, string> = new WeakMap();
  readonly #createsInstances: boolean;

  constructor(...[codec, schema]: ConstructorParameters<typeof Format<Value>>) {
    super(codec, schema);
    this.#createsInstances = schema !== undefined || codec.name.startsWith("own:");
  }

  override decode(stored: Uint8Array | null, total?: DecodedSize): MaybePromise<DecodeResult<unknown>> {
    const { decodeAndWarn }: ConfigCodec = this.codec;
    if (decodeAndWarn === undefined || stored === null) return super.decode(stored, total);
    // The codec receives other bytes than `stored` if those are compressed.
    const decode = (data: Uint8Array): unknown => decodeAndWarn(data, (warning) => this.warnings.set(stored, warning));
    return new Format({ ...this.codec, decode }).decode(stored, total);
  }

  /** @param stored the same data as `decoded`, if the caller has a copy that the schema cannot mutate */
  override validate(
    decoded: unknown,
    size?: DecodedSize,
    stored: unknown = decoded,
  ): MaybePromise<DecodeResult<Value>> {
    const record = (result: DecodeResult<Value>): DecodeResult<Value> => {
      try {
        if (result.kind === "value" && this.#createsInstances) recordOrigins(result.value, stored);
      } catch {
        // A proxy may throw. An instance without an origin differs from every other.
      }
      return result;
    };
    const result = super.validate(decoded, size);
    return isPromise(result) ? result.then(record) : record(result);
  }
}
