import { readFileSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect, type TlsOptions } from "@quorate/core";
import { EmbeddedServer, FaultProxy } from "@quorate/testing";
import { afterEach, beforeEach, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { failureOf } from "../../support/failures.ts";
import { testLogger } from "../../support/logger.ts";
import { refusingPort } from "../../support/network/refusing-port.ts";
import { type Certificates, makeCertificates } from "../../support/security/certificates.ts";

let directory: string;
let before: Certificates;
let after: Certificates;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), "quorate-certificates-"));
  [before, after] = await Promise.all([makeCertificates(), makeCertificates()]);
  await write(before);
});

afterEach(() => rm(directory, { recursive: true }));

async function write({ ca, client }: Certificates): Promise<void> {
  await writeFile(join(directory, "ca.pem"), ca);
  await writeFile(join(directory, "cert.pem"), client.cert);
  await writeFile(join(directory, "key.pem"), client.key);
}

function read(): TlsOptions {
  const file = (name: string): Buffer => readFileSync(join(directory, name));
  return { ca: file("ca.pem"), cert: file("cert.pem"), key: file("key.pem") };
}

/** Starts a server that accepts only clients with a certificate from its own CA. */
const serverOf = ({ ca, server }: Certificates): Promise<EmbeddedServer> =>
  EmbeddedServer.start({ tls: { ...server, ca, requestCert: true, rejectUnauthorized: true } });

test("a tls function picks up renewed certificates and CAs on the next connection", async () => {
  await using old = await serverOf(before);
  await using renewed = await serverOf(after);
  let { port } = old;
  await using proxy = await FaultProxy.listen({ target: () => ({ host: "127.0.0.1", port }), parse: false });
  await using client = await connect(proxy.connectString, { tls: read });
  await using fixed = await connect(proxy.connectString, { tls: read() });
  await write(after);
  ({ port } = renewed);
  proxy.cut();
  await eventually(() => renewed.stats.sessions === 1);
  expect(await client.exists("/")).toBeDefined();
  expect(fixed.state).not.toBe("connected");
});

test("invalid renewed files are logged, and the client keeps using the last valid ones", async () => {
  await using server = await serverOf(before);
  await using proxy = await FaultProxy.listen({ target: { host: "127.0.0.1", port: server.port }, parse: false });
  const warnings: { readonly text: unknown; readonly cause: Error }[] = [];
  const logger = testLogger({
    warn: (text: unknown, details: unknown) => void warnings.push({ text, cause: (details as { cause: Error }).cause }),
  });
  await using client = await connect(proxy.connectString, { tls: read, logger, sessionTimeoutMs: 60_000 });
  const { id } = client.session;
  const logged = (): readonly string[] =>
    warnings.filter(({ text }) => String(text).includes("new TLS options")).map(({ cause }) => cause.message);
  expect(logged()).toEqual([]);
  // First the key no longer matches the certificate, then the CA file is empty, then it is missing.
  await writeFile(join(directory, "cert.pem"), after.client.cert);
  for (const corrupt of [
    async () => {},
    () => writeFile(join(directory, "ca.pem"), ""),
    () => rm(join(directory, "ca.pem")),
  ]) {
    await corrupt();
    const count = logged().length;
    proxy.cut();
    await eventually(() => logged().length > count);
    expect(await client.exists("/")).toBeDefined();
  }
  expect(client.session.id).toBe(id);
  expect(logged().at(-1)).toContain("ca.pem");
  // A failed attempt reports both its own cause and the invalid files.
  proxy.mode = "refuse";
  proxy.cut();
  const [attempt] = await eventually(() => client.failedAttempts.length > 0 && client.failedAttempts);
  expect(attempt?.cause.message).toMatch(/last valid TLS options.*ca\.pem/);
});

test.each<[what: string, tls: () => unknown, reason: string]>([
  [
    "throws",
    () => {
      throw new Error("no such secret store");
    },
    "no such secret store",
  ],
  ["returns a promise", async () => ({}), "promise"],
  ["returns undefined", () => undefined, "must return an object"],
  ["returns a CA that is not a certificate", () => ({ ca: "certificate" }), "invalid tls options"],
])("connect() rejects a tls function that %s, before it connects", async (_what, tls, reason) => {
  await using closedPort = await refusingPort();
  const error = await failureOf(connect(closedPort.connectString, { tls: tls as () => TlsOptions }));
  expect(error).toMatchObject({ code: "INVALID_ARGUMENT", message: expect.stringContaining(reason) });
});
