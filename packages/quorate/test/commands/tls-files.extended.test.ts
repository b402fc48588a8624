import { createPrivateKey, X509Certificate } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type Certificates, makeCertificates } from "../../../../test/support/security/certificates.ts";
import { Call, call } from "../support/call.ts";

let server: EmbeddedServer;
let trusted: Certificates;
let directory: string;
let count = 0;

beforeAll(async () => {
  trusted = await makeCertificates();
  const { server: own, ca } = trusted;
  server = await EmbeddedServer.start({ tls: { ...own, ca, requestCert: true, rejectUnauthorized: true } });
  directory = await mkdtemp(join(tmpdir(), "quorate-pem-"));
});

afterAll(async () => {
  await server.close();
  await rm(directory, { recursive: true, force: true });
});

async function file(content: Uint8Array | string): Promise<string> {
  const path = join(directory, `file-${count++}`);
  await writeFile(path, content, { mode: 0o600 });
  return path;
}

async function flags(as: (pem: string) => Uint8Array | string): Promise<string[]> {
  const { ca, client } = trusted;
  const key = await file(as(client.key));
  return ["--tls-ca", await file(as(ca)), "--tls-cert", await file(as(client.cert)), "--tls-key", key];
}

test.each<[string, (pem: string) => Uint8Array | string]>([
  ["with CRLF line endings", (pem) => pem.replaceAll("\n", "\r\n")],
  ["with CR line endings", (pem) => pem.replaceAll("\n", "\r")],
  ["with a byte order mark", (pem) => `\ufeff${pem}`],
  ["in UTF-16", (pem) => Buffer.from(`\ufeff${pem}`, "utf16le")],
  ["after a comment in another encoding", (pem) => Buffer.from(`# Zürich\n${pem}`, "latin1")],
])("the TLS options accept PEM files %s", async (_how, as) => {
  expect(await call(["ls", ...(await flags(as))], server)).toMatchObject({ status: 0, stdout: "zookeeper\n" });
});

test.each(["\n\n", "\r\n \r\n", "\r"])("--tls-passphrase-file ignores a final %j, but keeps spaces", async (end) => {
  const encoding = { type: "pkcs8", format: "pem", cipher: "aes-128-cbc", passphrase: " a b " } as const;
  const args = await flags((pem) => (pem === trusted.client.key ? createPrivateKey(pem).export(encoding) : pem));
  const result = await call(["ls", ...args, "--tls-passphrase-file", await file(` a b ${end}`)], server);
  expect(result).toMatchObject({ status: 0 });
});

test("the TLS options accept DER certificates, and explain how to convert a DER key", async () => {
  const { ca, client } = trusted;
  const der = (pem: string): Promise<string> => file(new X509Certificate(pem).raw);
  const common = ["ls", "--tls-ca", await der(ca), "--tls-cert", await der(client.cert), "--tls-key"];
  expect(await call([...common, await file(client.key)], server)).toMatchObject({ status: 0, stdout: "zookeeper\n" });
  const derKey = createPrivateKey(client.key).export({ type: "pkcs8", format: "der" });
  expect(await call([...common, await file(derKey)], server)).toMatchObject({
    status: 2,
    stderr: expect.stringMatching(/no private key in PEM.*openssl pkey -inform DER/),
  });
});

test("the TLS options require both a certificate and a key, which may be in one file", async () => {
  const { ca, client } = trusted;
  const common = ["ls", "--tls-ca", await file(ca)];
  const rejected = (says: string): object => ({ status: 2, stdout: "", stderr: expect.stringContaining(says) });
  const cert = await file(client.cert);
  expect(await call([...common, "--tls-cert", cert], server)).toEqual(
    rejected(`the certificate ${cert} requires a private key; set --tls-key`),
  );
  const key = await file(client.key);
  expect(await call([...common, "--tls-key", key], server)).toEqual(
    rejected(`the key ${key} requires a certificate; set --tls-cert`),
  );
  const both = await file(client.key + client.cert);
  for (const flag of ["--tls-cert", "--tls-key"])
    expect(await call([...common, flag, both], server)).toMatchObject({ status: 0, stdout: "zookeeper\n" });
});

test.each([
  ["a Java key store", Buffer.from("feedfeed0000000200000001", "hex"), "keytool -importkeystore"],
  ["a PKCS #12 file", Buffer.from("308209d10201033082", "hex"), "openssl pkcs12 -in"],
])("--tls-ca recognizes %s and explains how to convert it", async (_what, bytes, says) => {
  const rejected = { status: 2, stderr: expect.stringMatching(new RegExp(`no certificate in PEM.*${says}`)) };
  expect(await call(["ls", "--tls-ca", await file(bytes)], server)).toMatchObject(rejected);
});

test("ui polls the servers with renewed TLS files", async () => {
  const { ca, client, server: own } = await makeCertificates();
  const tls = { ...own, ca, requestCert: true, rejectUnauthorized: true };
  await using renewed = await EmbeddedServer.start({ tls });
  const args = await flags((pem) => pem);
  const connectString = `${server.connectString},${renewed.connectString}`;
  const serving = new Call(["ui", "--no-open", ...args], { connectString });
  onTestFinished(async () => {
    serving.interrupt();
    await serving.result;
  });
  await serving.says(/^http:.*$/m);
  for (const [flag, pem] of Object.entries({ "--tls-ca": ca, "--tls-cert": client.cert, "--tls-key": client.key }))
    await writeFile(args[args.indexOf(flag) + 1] ?? "", pem);

  const address = serving.stdout.trim();
  const [cookie = ""] = (await fetch(address)).headers.get("set-cookie")?.split(";") ?? [];
  const { body } = await fetch(new URL("/updates", address), { headers: { cookie } });
  const healthy = new RegExp(`"path":"${renewed.connectString}"[^}]*"health":"ok"`);
  let updates = "";
  for await (const text of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    updates += text;
    if (healthy.test(updates)) break;
  }
  expect(updates).toMatch(healthy);
});
