import { createHash } from "node:crypto";
import { describe, expect, it } from "vitest";
import { DigestMd5Conversation } from "../../src/embedded/connection/digest-md5.ts";

describe("DigestMd5Conversation", () => {
  const md5 = (text: string | Buffer): Buffer => createHash("md5").update(text).digest();

  /** A valid RFC 2831 client response, with the directives in `change` overridden. */
  function answer(change: Readonly<Record<string, string>> = {}): Buffer {
    const said: Record<string, string> = {
      username: "bob",
      realm: "zk-sasl-md5",
      nonce: "N",
      nc: "00000001",
      cnonce: "C",
      "digest-uri": "zookeeper/zk-sasl-md5",
      qop: "auth",
      ...change,
    };
    const tail = said["authzid"] === undefined ? "" : `:${said["authzid"]}`;
    const secret = md5(`${said["username"]}:${said["realm"]}:secret`);
    const a1 = md5(Buffer.concat([secret, Buffer.from(`:${said["nonce"]}:${said["cnonce"]}${tail}`)])).toString("hex");
    const a2 = md5(`AUTHENTICATE:${said["digest-uri"]}`).toString("hex");
    const parts = [a1, said["nonce"], said["nc"], said["cnonce"], said["qop"], a2];
    const response = change["response"] ?? md5(parts.join(":")).toString("hex");
    const all = Object.entries({ ...said, response }).map(([name, value]) => `${name}="${value}"`);
    return Buffer.from(all.join(","));
  }

  function talk(...tokens: readonly Uint8Array[]): string {
    const conversation = new DigestMd5Conversation({ bob: "secret" }, "N");
    return tokens.map((token) => conversation.next(token).kind).join(" ");
  }

  const empty = new Uint8Array(0);

  it("succeeds with the correct password", () => {
    expect(talk(empty, answer())).toBe("challenge done");
    expect(talk(empty, answer({ authzid: "bob" }))).toBe("challenge done");
    expect(talk(empty, answer({ "digest-uri": "ZooKeeper/ZK-SASL-MD5" }))).toBe("challenge done");
  });

  it.each([
    ["the wrong nonce", answer({ nonce: "M" })],
    ["the wrong nonce count", answer({ nc: "00000002" })],
    ["the wrong realm", answer({ realm: "elsewhere" })],
    ["the wrong digest-uri", answer({ "digest-uri": "zookeeper/elsewhere" })],
    ["an unsupported qop", answer({ qop: "auth-int" })],
    ["an unknown user", answer({ username: "eve" })],
    ["a user named after an Object.prototype property", answer({ username: "constructor" })],
    ["the wrong digest", answer({ response: "0".repeat(32) })],
    ["a non-ASCII digest", answer({ response: "ä".repeat(32) })],
    ["a duplicate directive", Buffer.concat([answer(), Buffer.from(',nonce="N"')])],
    ["an oversized token", answer({ cnonce: "C".repeat(4096) })],
    ["an empty token", empty],
    ["garbage", Buffer.from([0xff, 0, 1])],
  ])("rejects a response with %s", (_, said) => {
    expect(talk(empty, said)).toBe("challenge refused");
  });

  it("rejects steps that are out of order or repeated", () => {
    expect(talk(answer())).toBe("refused");
    expect(talk(empty, answer(), answer())).toBe("challenge done refused");
    expect(talk(empty, answer({ nonce: "M" }), answer())).toBe("challenge refused refused");
  });
});
