import { type DecodedSize, type DecodeResult, type MaybePromise } from "@quorate/core/internal";
import { Format } from "@quorate/core/recipe";
import { type ConfigCodec } from "./codecs.ts";

/** A format that remembers its codec's warnings. */
export class ConfigFormat<Value> extends Format<Value> {
  /** The codec's warning for stored data that `decode()` has seen, so that logging it needs no second parse. */
  readonly warnings: WeakMap<Uint8Array, string> = new WeakMap();

  override decode(stored: Uint8Array | null, total?: DecodedSize): MaybePromise<DecodeResult<unknown>> {
    const { decodeAndWarn }: ConfigCodec = this.codec;
    if (decodeAndWarn === undefined || stored === null) return super.decode(stored, total);
    // The codec receives other bytes than `stored` if those are compressed.
    const decode = (data: Uint8Array): unknown => decodeAndWarn(data, (warning) => this.warnings.set(stored, warning));
    return new Format({ ...this.codec, decode }).decode(stored, total);
  }
}
