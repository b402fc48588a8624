import { connect, type TlsOptions } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test, vi } from "vitest";
import { testLogger } from "../../../../../test/support/logger.ts";
import { makeCertificates } from "../../../../../test/support/security/certificates.ts";
import { Inspection } from "../../../src/inspection/inspection.ts";
import { Reader } from "../support/reader.ts";

const [trusted, untrusted] = await Promise.all([makeCertificates(), makeCertificates()]);
const { ca } = trusted;
const valid: TlsOptions = { ca, ...trusted.client };
const halfRenewed: TlsOptions = { ...valid, key: untrusted.client.key };

const startServer = (): Promise<EmbeddedServer> =>
  EmbeddedServer.start({ tls: { ...trusted.server, ca, requestCert: true, rejectUnauthorized: true } });

test("a tls function supplies a renewed certificate to the next poll", async () => {
  await using server = await startServer();
  await using client = await connect(server.connectString, { tls: valid });
  let tls: TlsOptions = { ca, ...untrusted.client };
  await using inspection = await Inspection.open(client, { tls: () => tls });
  {
    await using reader = new Reader(inspection);
    await expect.poll(() => reader.item("server", server.connectString)?.health).toBe("unreachable");
  }
  tls = valid;
  // The first reader starts a poll immediately.
  await using reader = new Reader(inspection);
  await expect.poll(() => reader.item("server", server.connectString)?.health).toBe("ok");
});

test("a poll warns and uses the last valid options while the key does not match the certificate", async () => {
  await using server = await startServer();
  const logger = testLogger({ warn: vi.fn() });
  await using client = await connect(server.connectString, { tls: valid, logger });
  let tls = valid;
  await using inspection = await Inspection.open(client, { tls: () => tls });
  tls = halfRenewed;
  await using reader = new Reader(inspection);
  await expect.poll(() => reader.item("server", server.connectString)?.health).toBe("ok");
  expect(logger.warn).toHaveBeenCalledWith(expect.stringContaining("new TLS options are invalid"), expect.anything());
});

test("open() rejects a tls function whose first options are invalid", async () => {
  await using server = await startServer();
  await using client = await connect(server.connectString, { tls: valid });
  await expect(Inspection.open(client, { tls: () => halfRenewed })).rejects.toMatchObject({
    code: "INVALID_ARGUMENT",
    message: expect.stringContaining("invalid tls options"),
  });
});
