import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "@quorate/core";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { generate } from "selfsigned";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { refusingPort } from "../support/network/refusing-port.ts";
import { addressOf } from "../support/network/wire.ts";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { called } from "./support/quorate.ts";

interface Finding {
  readonly check: string;
  readonly found: string;
  readonly advice?: string;
}

const maxClientCnxns = 5;
let ensemble: ZooKeeperEnsemble;
let directory: string;

beforeAll(async () => {
  const common = { keyType: "ec", algorithm: "sha256" } as const;
  const named = (value: string) => [{ name: "commonName", value }];
  const authority = await generate(named("authority"), {
    ...common,
    extensions: [{ name: "basicConstraints", cA: true, critical: true }],
  });
  const ca = { key: authority.private, cert: authority.cert };
  const valid = await generate(named("valid"), { ...common, ca });
  // The server and the client share this certificate.
  const { private: key, cert } = await generate(named("expired"), {
    ...common,
    ca,
    notBeforeDate: new Date("2020-01-01T00:00:00Z"),
    notAfterDate: new Date("2021-01-01T00:00:00Z"),
    extensions: [{ name: "subjectAltName", altNames: [{ type: 7, ip: "127.0.0.1" }] }],
  });
  directory = await mkdtemp(join(tmpdir(), "quorate-doctor-"));
  await writeFile(join(directory, "ca"), authority.cert);
  await writeFile(join(directory, "expired"), `${cert}\n${key}`, { mode: 0o600 });
  await writeFile(join(directory, "valid"), `${valid.cert}\n${valid.private}`, { mode: 0o600 });
  const tls = { key, cert, ca: authority.cert, clientAuth: "need" } as const;
  ensemble = await startEnsemble({ nodes: 1, tls, config: { maxClientCnxns } });
});

afterAll(async () => {
  await ensemble?.close();
  if (directory !== undefined) await rm(directory, { recursive: true, force: true });
});

/** Runs doctor where it cannot connect, and returns its finding about the server. */
async function diagnose(server: string, ...args: string[]): Promise<Finding | undefined> {
  const limits = ["--timeout", "30s", "--connect-timeout", "300ms", "--admin-port", String(addressOf(server).port)];
  const { status, stdout } = await called(["doctor", "--json", ...limits, ...args], { connect: server });
  const { findings } = JSON.parse(stdout) as { readonly findings: readonly Finding[] };
  expect(status).toBe(1);
  expect.soft(findings[1]).toMatchObject({ check: "quorum", found: "unknown: no server responded" });
  return findings[0];
}

test("doctor names an expired server certificate, and does not report TLS as verified", async () => {
  const args = ["--tls-ca", join(directory, "ca"), "--tls-cert", join(directory, "valid")];
  const finding = await diagnose(ensemble.secureConnectString, ...args);
  expect.soft(finding?.found).toBe("certificate has expired (127.0.0.1)");
  expect(finding?.advice).toContain("the server's certificate");
});

test("doctor names an expired client certificate and its expiry time", async () => {
  const args = ["--tls-insecure", "--tls-cert", join(directory, "expired")];
  const finding = await diagnose(ensemble.secureConnectString, ...args);
  expect(finding?.advice).toContain("the client certificate expired at 2021-01-01T00:00:00.000Z");
});

test("doctor names the client certificate as a possible cause if the server requires one", async () => {
  const finding = await diagnose(ensemble.secureConnectString, "--tls-insecure");
  expect(finding?.advice).toContain("client certificate");
  expect(finding?.advice).not.toContain("expired at");
});

test("doctor does not blame an expired client certificate for a refused connection", async () => {
  await using closedPort = await refusingPort();
  const finding = await diagnose(closedPort.connectString, "--tls-cert", join(directory, "expired"));
  expect(finding?.advice).toMatch(/^check that the server is running/);
});

test("doctor names maxClientCnxns and maxCnxns as possible causes if the server closes new connections", async () => {
  for (let count = 0; count < maxClientCnxns; count++) {
    const client = await connect(ensemble.connectString);
    onTestFinished(() => client.close());
  }
  expect((await diagnose(ensemble.connectString))?.advice).toMatch(/maxClientCnxns.*maxCnxns/);
});
