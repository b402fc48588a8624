import { describe, expect, it } from "vitest";
import { decodeProclamation, encodeProclamation } from "../src/proclamation.ts";

describe("a proclamation", () => {
  const token = 0x1_0000_00ffn;

  it("is encoded as the token followed by the data", () => {
    const stored = encodeProclamation(token, Buffer.from("hello"));
    expect(Buffer.from(stored).toString()).toBe("00000001000000ff\nhello");
    expect(decodeProclamation(stored, token)).toEqual(Buffer.from("hello"));
  });

  it("of null is decoded as empty data, not as absent", () => {
    expect(decodeProclamation(encodeProclamation(token, null), token)).toHaveLength(0);
  });

  it("is decoded as null for another term's token or for unrelated data", () => {
    const stored = encodeProclamation(token, Buffer.from("hello"));
    expect(decodeProclamation(stored, token + 1n)).toBeNull();
    expect(decodeProclamation(stored.subarray(0, 10), token)).toBeNull();
    for (const data of [null, new Uint8Array(), Buffer.from("hello")]) {
      expect(decodeProclamation(data, token)).toBeNull();
    }
  });
});
