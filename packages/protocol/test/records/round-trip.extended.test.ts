import fc from "fast-check";
import { expect, test } from "vitest";
import { arbitraryOf } from "../support/arbitraries.ts";
import { decode, encode, readers } from "../support/codecs.ts";

test.each([...readers])("%s round-trips exactly", (_name, codec) => {
  fc.assert(
    fc.property(arbitraryOf(codec), (value) => {
      const bytes = encode(codec, value);
      const read = decode(codec, bytes);
      expect(read).toEqual(value);
      expect(encode(codec, read)).toEqual(bytes);
    }),
  );
});

test.each([...readers])("%s ignores bytes after the record", (name, codec) => {
  // The one optional trailing field is always written, so the extra bytes come after it too.
  fc.assert(
    fc.property(arbitraryOf(codec), fc.uint8Array({ minLength: 1, maxLength: 9 }), (value, rest) => {
      expect(decode(codec, Buffer.concat([encode(codec, value), rest])), name).toEqual(value);
    }),
    { numRuns: 20 },
  );
});
