import { createHash } from "node:crypto";
import { describe, expect, it } from "vitest";
import { DigestMd5Conversation } from "../../src/embedded/connection/digest-md5.ts";

describe("DigestMd5Conversation", () => {
  const md5 = (text: string | Buffer): Buffer => createHash("md5").update(text).digest();

  /** A valid RFC 2831 client response, with the directives in `change` overridden. */
  function clientResponse(change: Readonly<Record<string, string>> = {}): Buffer {
    const directives: Record<string, string> = {
      username: "bob",
      realm: "zk-sasl-md5",
      nonce: "N",
      nc: "00000001",
      cnonce: "C",
      "digest-uri": "zookeeper/zk-sasl-md5",
      qop: "auth",
      ...change,
    };
    const tail = directives["authzid"] === undefined ? "" : `:${directives["authzid"]}`;
    const secret = md5(`${directives["username"]}:${directives["realm"]}:secret`);
    const a1 = md5(
      Buffer.concat([secret, Buffer.from(`:${directives["nonce"]}:${directives["cnonce"]}${tail}`)]),
    ).toString("hex");
    const a2 = md5(`AUTHENTICATE:${directives["digest-uri"]}`).toString("hex");
    const parts = [a1, directives["nonce"], directives["nc"], directives["cnonce"], directives["qop"], a2];
    const response = change["response"] ?? md5(parts.join(":")).toString("hex");
    const all = Object.entries({ ...directives, response }).map(([name, value]) => `${name}="${value}"`);
    return Buffer.from(all.join(","));
  }

  function exchange(...tokens: readonly Uint8Array[]): string {
    const conversation = new DigestMd5Conversation({ bob: "secret" }, "N");
    return tokens.map((token) => conversation.next(token).kind).join(" ");
  }

  const empty = new Uint8Array(0);

  it("succeeds with the correct password", () => {
    expect(exchange(empty, clientResponse())).toBe("challenge done");
    expect(exchange(empty, clientResponse({ authzid: "bob" }))).toBe("challenge done");
    expect(exchange(empty, clientResponse({ "digest-uri": "ZooKeeper/ZK-SASL-MD5" }))).toBe("challenge done");
  });

  it.each([
    ["the wrong nonce", clientResponse({ nonce: "M" })],
    ["the wrong nonce count", clientResponse({ nc: "00000002" })],
    ["the wrong realm", clientResponse({ realm: "elsewhere" })],
    ["the wrong digest-uri", clientResponse({ "digest-uri": "zookeeper/elsewhere" })],
    ["an unsupported qop", clientResponse({ qop: "auth-int" })],
    ["an unknown user", clientResponse({ username: "eve" })],
    ["a user named after an Object.prototype property", clientResponse({ username: "constructor" })],
    ["the wrong digest", clientResponse({ response: "0".repeat(32) })],
    ["a non-ASCII digest", clientResponse({ response: "ä".repeat(32) })],
    ["a duplicate directive", Buffer.concat([clientResponse(), Buffer.from(',nonce="N"')])],
    ["an oversized token", clientResponse({ cnonce: "C".repeat(4096) })],
    ["an empty token", empty],
    ["garbage", Buffer.from([0xff, 0, 1])],
  ])("rejects a response with %s", (_, directives) => {
    expect(exchange(empty, directives)).toBe("challenge refused");
  });

  it("rejects steps that are out of order or repeated", () => {
    expect(exchange(clientResponse())).toBe("refused");
    expect(exchange(empty, clientResponse(), clientResponse())).toBe("challenge done refused");
    expect(exchange(empty, clientResponse({ nonce: "M" }), clientResponse())).toBe("challenge refused refused");
  });
});
