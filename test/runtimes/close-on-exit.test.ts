import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { exitAndTakeOver, longSessions, startHolder } from "../support/process/exiting-holder.ts";
import { type Certificates, makeCertificates } from "../support/security/certificates.ts";
import { commandOf } from "./support/runtimes.ts";

test.each([
  ["bun", "throw", 1],
  // Deno emits no `exit` event after an uncaught exception.
  ["deno", "exit", 7],
] as const)("closeOnExit frees the lock on %s after the ending %s", async (runtime, ending, status) => {
  await using server = await EmbeddedServer.start(longSessions);
  await using client = await connect(server.connectString);
  const scenario = { servers: server.connectString, path: "/lock", ending, state: "full send buffer" } as const;
  await using holder = await startHolder({ ...scenario, listener: { added: "earlier" } }, commandOf(runtime));
  expect(await exitAndTakeOver(holder, client, "/lock")).toMatchObject({
    status,
    stdout: "holding\nlistener with the lock\nlost /lock\n",
  });
});

describe("with TLS and without the option ca", () => {
  let certificates: Certificates;
  let directory: string;
  let caFile: string;
  const startServer = (): Promise<EmbeddedServer> =>
    EmbeddedServer.start({ ...longSessions, tls: certificates.server });
  // A full send buffer leaves only the worker thread's connection.
  const scenario = { path: "/lock", state: "full send buffer", options: { tls: true } } as const;

  beforeAll(async () => {
    certificates = await makeCertificates();
    directory = await mkdtemp(join(tmpdir(), "quorate-ca-"));
    caFile = join(directory, "ca.pem");
    await writeFile(caFile, certificates.ca);
  });

  afterAll(() => rm(directory, { recursive: true, force: true }));

  test.each([
    ["node-22", "setDefaultCACertificates()", [], undefined],
    ["node-24", "setDefaultCACertificates()", [], undefined],
    ["node-22", "--use-system-ca", ["--use-system-ca"], "SSL_CERT_FILE"],
    ["node-24", "--use-system-ca", ["--use-system-ca"], "SSL_CERT_FILE"],
    ["node-24", "--use-openssl-ca", ["--use-openssl-ca"], "SSL_CERT_FILE"],
    ["node-20", "NODE_EXTRA_CA_CERTS", [], "NODE_EXTRA_CA_CERTS"],
    ["node-24", "NODE_EXTRA_CA_CERTS", [], "NODE_EXTRA_CA_CERTS"],
  ] as const)("closeOnExit frees the lock on %s if %s trusts the server", async (runtime, _, flags, variable) => {
    await using server = await startServer();
    await using client = await connect(server.connectString, { tls: { ca: certificates.ca } });
    const defaultCa = variable === undefined ? { atStart: [certificates.ca] } : {};
    await using holder = await startHolder(
      { ...scenario, servers: server.connectString, defaultCa },
      [...commandOf(runtime), ...flags],
      variable === undefined ? {} : { [variable]: caFile },
    );
    expect(await exitAndTakeOver(holder, client, "/lock")).toMatchObject({ status: 7, stderr: "" });
  });

  test("closeOnExit warns and leaves the session open if the process no longer trusts the server", async () => {
    await using server = await startServer();
    await using client = await connect(server.connectString, { tls: { ca: certificates.ca } });
    await using holder = await startHolder(
      { ...scenario, servers: server.connectString, defaultCa: { atExit: [] } },
      commandOf("node-24"),
      { NODE_EXTRA_CA_CERTS: caFile },
    );
    holder.type("\n");
    expect((await holder.result).stderr).toMatch(/closeOnExit could not confirm .*certificate/);
    expect(await client.children("/lock")).toHaveLength(1);
  });
});
