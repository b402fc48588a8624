import { ConnectError, type ConnectOptions, connect, type TlsOptions } from "@quorate/core";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { failureOf } from "../../support/failures.ts";
import { testLogger } from "../../support/logger.ts";
import { type Certificates, makeCertificates } from "../../support/security/certificates.ts";
import { startEnsemble } from "../../support/servers/ensembles.ts";
import { ownPath } from "../../support/servers/own-path.ts";

let trusted: Certificates;
let foreign: Certificates;
let ensemble: ZooKeeperEnsemble;

beforeAll(async () => {
  [trusted, foreign] = await Promise.all([makeCertificates(), makeCertificates()]);
  ensemble = await startEnsemble({
    nodes: 1,
    tls: { ...trusted.server, ca: trusted.ca, clientAuth: "need" },
    systemProperties: {
      "zookeeper.authProvider.x509": "org.apache.zookeeper.server.auth.X509AuthenticationProvider",
    },
  });
});

afterAll(async () => {
  await ensemble?.close();
});

const port = (): string => ensemble.secureConnectString.replace(/^.*:/, "");

/** Returns the error of a `connect()` that is aborted as soon as its first failed attempt is logged. */
async function connectFailure(servers: string, options: ConnectOptions): Promise<ConnectError> {
  const refusing = new AbortController();
  const logger = testLogger({ warn: () => refusing.abort() });
  const error = await failureOf(connect(servers, { ...options, logger, signal: refusing.signal }));
  expect(error).toBeInstanceOf(ConnectError);
  const refused = error as ConnectError;
  expect(refused.attempts.map(({ server }) => server)).toEqual([servers]);
  return refused;
}

/** TLS options that the server accepts. */
const asClient = (): TlsOptions => ({ ca: trusted.ca, ...trusted.client });

describe("with a trusted client certificate", () => {
  test("the client is authenticated by the certificate's name", async () => {
    await using client = await connect(ensemble.secureConnectString, { tls: asClient() });
    expect(await client.whoAmI()).toContainEqual({ authScheme: "x509", user: "CN=client" });
    const { path } = await client.create("/by-certificate", "1", {
      acl: [{ perms: 31, id: { scheme: "auth", id: "" } }],
    });
    expect((await client.getAcl(path)).acl).toEqual([{ perms: 31, id: { scheme: "x509", id: "CN=client" } }]);
    await using plain = await connect(ensemble.connectString);
    expect((await failureOf(plain.get(path))).code).toBe("NO_AUTH");
  });

  test("the server name comes from the connect string or from servername", async () => {
    await using byName = await connect(`localhost:${port()}`, { tls: asClient() });
    expect(await byName.exists("/")).toBeDefined();
    await using byOption = await connect(ensemble.secureConnectString, {
      tls: { ...asClient(), servername: "localhost" },
    });
    expect(await byOption.exists("/")).toBeDefined();
  });

  test("rejectUnauthorized: false disables verification", async () => {
    const options = { tls: { ...trusted.client, rejectUnauthorized: false } };
    await using client = await connect(ensemble.secureConnectString, options);
    expect(await client.exists("/")).toBeDefined();
  });

  test("a 1 MB znode round-trips across many TLS records, and requests stay in order", async () => {
    await using client = await connect(ensemble.secureConnectString, { tls: asClient() });
    const root = await ownPath(client);
    const data = Uint8Array.from({ length: 1_000_000 }, (_, index) => index % 251);
    const [, read, stat] = await Promise.all([
      client.create(`${root}/large`, data),
      client.get(`${root}/large`),
      client.set(`${root}/large`, "small"),
    ]);
    expect(Buffer.compare(read.data ?? new Uint8Array(), data)).toBe(0);
    expect(stat.version).toBe(1);
  });

  test("the session survives a dropped connection", async () => {
    await using client = await connect(ensemble.secureConnectString, { tls: asClient() });
    const { id } = client.session;
    const root = await ownPath(client);
    await client.create(`${root}/mine`, null, { mode: "ephemeral" });
    expect(ensemble.members[0]?.secureProxy?.cut()).toBeGreaterThan(0);
    expect(await client.ephemerals(root)).toEqual([`${root}/mine`]);
    expect(client.session.id).toBe(id);
  });
});

describe("connect() reports the cause and ignores NODE_TLS_REJECT_UNAUTHORIZED", () => {
  beforeAll(() => {
    vi.stubEnv("NODE_TLS_REJECT_UNAUTHORIZED", "0");
  });

  afterAll(() => {
    vi.unstubAllEnvs();
  });

  interface FailureCase {
    readonly condition: string;
    readonly servers: () => string;
    readonly tls: () => TlsOptions | undefined;
    readonly code?: RegExp;
    readonly message: RegExp;
  }

  const secure = (): string => ensemble.secureConnectString;
  const refused: readonly FailureCase[] = [
    {
      condition: "the server's certificate is for another name",
      servers: secure,
      tls: () => ({ ...asClient(), servername: "zookeeper.example" }),
      code: /^ERR_TLS_CERT_ALTNAME_INVALID$/,
      message: /zookeeper\.example/,
    },
    {
      condition: "the server's certificate is from another CA",
      servers: secure,
      tls: () => ({ ...asClient(), ca: foreign.ca }),
      code: /^UNABLE_TO_VERIFY_LEAF_SIGNATURE$/,
      message: /certificate/,
    },
    {
      condition: "the server's CA is not in the system's trust store",
      servers: secure,
      tls: () => trusted.client,
      code: /^UNABLE_TO_VERIFY_LEAF_SIGNATURE$/,
      message: /certificate/,
    },
    {
      condition: "a required client certificate is missing",
      servers: secure,
      tls: () => ({ ca: trusted.ca }),
      message: /TLS failed: .* alert/,
    },
    {
      condition: "the client's certificate is from another CA",
      servers: secure,
      tls: () => ({ ca: trusted.ca, ...foreign.client }),
      message: /TLS failed: .*alert certificate/,
    },
    { condition: "a plaintext client connects to the TLS port", servers: secure, tls: () => undefined, message: /TLS/ },
    {
      condition: "a TLS client connects to the plaintext port",
      servers: () => ensemble.connectString,
      tls: () => ({ ca: trusted.ca }),
      message: /TLS/,
    },
  ];

  test.each(refused)("fails if $condition", async ({ servers, tls, code, message }) => {
    const error = await connectFailure(servers(), { tls: tls() ?? false });
    const cause = error.attempts[0]?.cause;
    expect(error.message).toMatch(message);
    expect(error.message).not.toMatch(/\n|openssl/);
    expect(error.message).toContain(cause?.message);
    if (code !== undefined) expect(cause).toMatchObject({ code: expect.stringMatching(code) });
  });
});
