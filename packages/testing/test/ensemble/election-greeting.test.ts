import { expect, test } from "vitest";
import { withoutOwnAddress } from "../../src/ensemble/process/peer-links.ts";

function greeting(version: bigint, address: string): Buffer {
  const head = Buffer.alloc(20);
  head.writeBigInt64BE(version);
  head.writeBigInt64BE(2n, 8);
  head.writeInt32BE(address.length, 16);
  return Buffer.concat([head, Buffer.from(address)]);
}

const one = greeting(-65_536n, "127.0.0.1:13888");
const expected = greeting(-65_536n, "0.0.0.0:13888");
const rest = Buffer.from("notifications");

test("withoutOwnAddress() replaces the greeting's host with 0.0.0.0 and passes later bytes unchanged", () => {
  const rewrite = withoutOwnAddress();
  expect(rewrite(Buffer.concat([one, rest]))).toEqual(Buffer.concat([expected, rest]));
  expect(rewrite(one)).toEqual(one);
});

test("withoutOwnAddress() rewrites a greeting that arrives byte by byte", () => {
  const rewrite = withoutOwnAddress();
  const passed = [...one, ...rest].map((byte) => rewrite(Buffer.of(byte)));
  expect(Buffer.concat(passed)).toEqual(Buffer.concat([expected, rest]));
});

test("withoutOwnAddress() rewrites a greeting with several addresses", () => {
  expect(withoutOwnAddress()(greeting(-65_535n, "127.0.0.1:1|127.0.0.1:13888"))).toEqual(
    greeting(-65_535n, "0.0.0.0:13888"),
  );
});

test("withoutOwnAddress() passes a ZooKeeper 3.4 greeting through unchanged", () => {
  const id = Buffer.alloc(8);
  id.writeBigInt64BE(3n);
  expect(withoutOwnAddress()(id)).toEqual(id);
});
