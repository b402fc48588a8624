import { execFileSync } from "node:child_process";
import { digestAcl } from "@quorate/core";
import { hexDump, jsonData } from "@quorate/core/internal";
import { expect, test } from "vitest";
import { aclText, parseAcl } from "../../src/cli/acl-text.ts";
import { parseIdentities } from "../../src/cli/connection.ts";
import { formatData, previewData } from "../../src/cli/data-text.ts";
import { dataOf, parseExportedTree } from "../../src/cli/export-format.ts";
import { parseDuration } from "../../src/cli/option-values.ts";
import { toJson } from "../../src/cli/output.ts";
import { safeLine, safeText } from "../../src/cli/safe-text.ts";
import { formatDuration } from "../../src/cli/time.ts";

test("safeLine() and safeText() escape control and bidirectional characters", () => {
  expect(safeLine("a\x1b[31m\u0007\n\u009b\u202e\u2028é✓")).toBe("a\\x1b[31m\\x07\\x0a\\x9b\\u202e\\u2028é✓");
  expect(safeText("a\n\tb\r")).toBe("a\n\tb\\x0d");
});

test("data is shown as escaped text, or as a hex dump or size if it is not UTF-8", () => {
  expect(formatData(Buffer.from("text\x1b"))).toBe("text\\x1b");
  expect(hexDump(Buffer.from([0xff, 0x41]))).toBe(`00000000  ff 41${" ".repeat(42)}  .A`);
  expect(hexDump(Buffer.alloc(17)).split("\n")).toHaveLength(2);
  expect(previewData(Buffer.from([0xff]))).toBe("(1 bytes)");
  expect(previewData(Buffer.from("x".repeat(70)), 3)).toBe("xxx...");
  expect(previewData(null)).toBe("(none)");
});

test("JSON output preserves binary data and 64-bit integers", () => {
  expect(jsonData(Buffer.from("é"))).toEqual({ data: "é" });
  expect(jsonData(Buffer.from([0xc3]))).toEqual({ data: "ww==", encoding: "base64" });
  expect(jsonData(null)).toEqual({ data: null });
  expect(toJson({ zxid: 2n ** 63n - 1n })).toBe('{"zxid":"9223372036854775807"}');
});

test.each([
  ["250ms", 250],
  ["1.5s", 1500],
  ["5m", 300_000],
  ["2h", 7_200_000],
])("parseDuration() accepts %s", (text, durationMs) => {
  expect(parseDuration(text)).toBe(durationMs);
});

test.each(["10", "s", "-1s", "0s", "1d", "1e3s", "999h", ""])("parseDuration() rejects %j", (text) => {
  expect(() => parseDuration(text)).toThrow(/a number with a unit/);
});

test("formatDuration() picks units that suit the magnitude", () => {
  expect([340, 12_345, 303_000, 7_800_000, 273_600_000].map(formatDuration)).toEqual([
    "340 ms",
    "12.3 s",
    "5 min 3 s",
    "2 h 10 min",
    "3 d 4 h",
  ]);
});

test.each([
  ["world:anyone:cdrwa"],
  ["digest:me:Jt7wd+hjbuE2mnzvHfjmbvD4nsc=:rw,world:anyone:r"],
  ["x509:CN=me,O=us:cdrwa,world:anyone:r"],
  ["ip:10.0.0.0/8:r"],
])("the ACL %s round-trips through parseAcl() and aclText()", (text) => {
  expect(parseAcl(text).map(aclText).join(",")).toBe(text);
});

test("parseAcl() ignores whitespace around entries", () => {
  const typed = " world:anyone:r, ip:10.0.0.0/8:cdrwa ,\n x509:CN=me, O=us:r ";
  expect(parseAcl(typed).map(aclText)).toEqual(["world:anyone:r", "ip:10.0.0.0/8:cdrwa", "x509:CN=me, O=us:r"]);
  expect(parseAcl(" open ").map(aclText)).toEqual(["world:anyone:cdrwa"]);
});

test("parseAcl() rejects a password in place of its hash, hides it, and shows how to compute the hash", async () => {
  const { id, perms } = digestAcl("me", "hunter2");
  // The last one is 16 random bytes in base64, as password generators produce.
  for (const secret of ["hunter2:cdrwa", "hunter2", "card", "", "a:b:r", "hunter2=:r", "q83vEjRWeJCrze8SNFZ4kA==:r"]) {
    const message = thrownBy(() => parseAcl(`world:anyone:r, digest:me:${secret}`));
    expect(message).toMatch(/^ACL entry digest:me:\.\.\. must be digest:user:hash:perms/);
    if (secret !== "" && secret !== "a:b:r") expect(message).not.toContain(secret.split(":")[0]);
    const line = /printf .* \| base64/.exec(message)?.[0].replace("PASSWORD", "hunter2") ?? "";
    if (secret === "card") expect(`me:${execFileSync("sh", ["-c", line]).toString().trim()}`).toBe(id.id);
  }
  for (const algorithm of ["SHA1", "SHA-256", "SHA-512"]) {
    const entry = digestAcl("me", "hunter2", perms, { algorithm });
    expect(parseAcl(aclText(entry))).toEqual([entry]);
  }
});

function thrownBy(callback: () => unknown): string {
  try {
    callback();
  } catch (error) {
    return (error as Error).message;
  }
  return "";
}

test.each(["world:anyone:x", "world:anyone", "", "bogus"])("parseAcl() rejects %j", (text) => {
  expect(() => parseAcl(text)).toThrow(/must be scheme:id:perms/);
});

test("parseIdentities() reads one identity per line, and reports errors without showing secrets", () => {
  const text = "# comment\r\ndigest:me:pa:ss\n\nsasl:you:word\nx-token:abc:def\n";
  expect(parseIdentities(text, "f")).toEqual([
    { scheme: "digest", username: "me", password: "pa:ss" },
    { scheme: "sasl", username: "you", password: "word" },
    { scheme: "x-token", credential: "abc:def" },
  ]);
  for (const bad of ["hush", "digest:hush", "digest::hush", ":hush"]) {
    expect(() => parseIdentities(`digest:a:b\n${bad}`, "f")).toThrow(/^f, identity 2: expected/);
    expect(() => parseIdentities(bad, "f")).not.toThrow(/hush/);
  }
});

test("parseExportedTree() rejects input that export did not write", () => {
  const tree = { format: "quorate-tree-1", root: "/a", nodes: [{ path: "", data: "ww==", encoding: "base64" }] };
  const [node] = parseExportedTree(JSON.stringify(tree)).nodes;
  expect(node && dataOf(node)).toEqual(Buffer.from([0xc3]));
  const bad = [
    { ...tree, format: "other" },
    { ...tree, nodes: {} },
    null,
    { ...tree, nodes: [{ path: "/x", data: null }] },
    { ...tree, nodes: [{ path: "x" }] },
  ];
  for (const one of bad)
    expect(() => parseExportedTree(JSON.stringify(one))).toThrow(
      /not written by 'quorate export'|of the export is malformed/,
    );
  expect(() => parseExportedTree("{")).toThrow(/not JSON/);
});
