import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Auth, type Client, type ConnectOptions, connect, creatorAcl, TooLargeError } from "@quorate/core";
import { kerberos } from "@quorate/kerberos";
import { Mutex } from "@quorate/lock";
import { Queue } from "@quorate/sync";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { hasKerberos } from "../../scripts/environment/kerberos.mjs";
import { eventually } from "../support/eventually.ts";
import { certificateFor } from "../support/security/certificates.ts";
import { KerberosRealm } from "../support/security/kerberos-realm.ts";
import { faultFree, startEnsemble } from "../support/servers/ensembles.ts";

const maxRequestBytes = 32_768;
const smallBuffer = { "jute.maxbuffer": maxRequestBytes };
const oneServer = { provider: "process", nodes: 1, config: { maxSessionTimeout: 60_000 } } as const;
const longName = `orders-${"x".repeat(150)}`;

const digest = (username: string): Auth => ({ scheme: "digest", username, password: "secret" });
const digests = (length: number): Auth[] => Array.from({ length }, (_, index) => digest(`service-${index}`));
const numbers = (length: number): number[] => Array.from({ length }, (_, index) => index);

function open(servers: string, options: ConnectOptions): Promise<Client> {
  const timeouts = { sessionTimeoutMs: 60_000, connectTimeoutMs: 60_000 };
  return connect(servers, { acl: creatorAcl, maxRequestBytes, ...timeouts, ...options });
}

/** The size of the transaction with this zxid in the log of the first server. */
async function loggedBytes(ensemble: ZooKeeperEnsemble, zxid: bigint): Promise<number | undefined> {
  const directory = /=(.*datalog.*)/.exec(await ensemble.fourLetter(1, "conf"))?.[1] ?? "";
  for (const name of readdirSync(directory)) {
    const log = readFileSync(join(directory, name));
    // After the file's header, each entry has a checksum, a length, the transaction and an end mark.
    for (let at = 16; log.readInt32BE(at + 8) > 0; at += log.readInt32BE(at + 8) + 13)
      if (log.readBigInt64BE(at + 24) === zxid) return log.readInt32BE(at + 8);
  }
  return undefined;
}

function createMany(client: Client, parent: string, count: number): Promise<unknown> {
  const transaction = client.transaction();
  for (const _ of numbers(count)) transaction.create(`${parent}/n`, "data", { mode: "persistent-sequential" });
  return transaction.commit();
}

/** Commits the largest transaction that the client accepts, compares its size with the estimate, and restarts. */
async function expectLargestToSurvive(ensemble: ZooKeeperEnsemble, client: Client): Promise<void> {
  const { path } = await client.create(`/${randomUUID().slice(0, 8)}`);
  let count = 600;
  let rejection = "";
  for (; ; count--) {
    try {
      await createMany(client, path, count);
      break;
    } catch (error) {
      if (!(error instanceof TooLargeError)) throw error;
      rejection = error.message;
    }
  }
  const logged = await loggedBytes(ensemble, (await client.get(path)).stat.pzxid);
  expect(logged).toBeLessThanOrEqual(2 * maxRequestBytes);
  const estimate = (Number(/can take (\d+) bytes/.exec(rejection)?.[1]) * count) / (count + 1);
  expect(logged).toBeLessThanOrEqual(estimate);
  expect(logged).toBeGreaterThan(0.75 * estimate);

  await ensemble.restart(1);
  await ensemble.ready();
  await client.whenConnected();
  const names = await client.children(path);
  expect(names).toHaveLength(count);
  expect((await client.get(`${path}/${names.at(-1)}`)).data).toEqual(new TextEncoder().encode("data"));
}

describe("a server restarts after the largest accepted transaction() with creatorAcl", () => {
  const directory = mkdtempSync(join(tmpdir(), "quorate-subjects-"));
  const company = "/C=US/ST=California/L=San Francisco/O=Example, Inc./OU=Platform Engineering/CN=orders.production";
  let ensemble: ZooKeeperEnsemble;
  let ca: string;

  function issue(
    subject: string,
    stringMask = "utf8only",
  ): { pem: { ca: string; key: Buffer; cert: Buffer }; pfx: Buffer } {
    const openssl = (line: string, ...args: string[]): Buffer =>
      execFileSync("openssl", [...line.split(" "), ...args], { cwd: directory, stdio: "pipe" });
    const newKey = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key";
    writeFileSync(join(directory, "config"), `[req]\nstring_mask=${stringMask}\n`);
    const altName = "-addext subjectAltName=critical,DNS:orders";
    openssl(`req -config config -x509 ${newKey} ${altName} -CA ca -CAkey ca -out cert -utf8 -subj`, subject);
    const pem = { ca, key: readFileSync(join(directory, "key")), cert: readFileSync(join(directory, "cert")) };
    return { pem, pfx: openssl("pkcs12 -export -inkey key -in cert -passout pass:secret") };
  }

  beforeAll(async () => {
    const server = await certificateFor("127.0.0.1", "localhost");
    ca = server.cert;
    writeFileSync(join(directory, "ca"), `${server.key}\n${ca}`);
    const login = `org.apache.zookeeper.server.auth.DigestLoginModule required user_${longName}="secret"`;
    ensemble = await startEnsemble({
      ...oneServer,
      tls: { ...server, ca, clientAuth: "need" },
      files: { "jaas.conf": `Server { ${login}; };\n` },
      systemProperties: {
        ...smallBuffer,
        "java.security.auth.login.config": "${confDir}/jaas.conf",
        "zookeeper.authProvider.sasl": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
        "zookeeper.fips-mode": false,
        "file.encoding": "US-ASCII",
      },
    });
  });

  afterAll(async () => {
    await ensemble?.close();
    rmSync(directory, { recursive: true });
  });

  test.each<[string, Auth[]]>([
    ["three digests", digests(3)],
    [
      "a non-ASCII username, and a digest without a colon",
      [digest("注文サービス"), { scheme: "digest", credential: longName }],
    ],
    ["SASL", [{ scheme: "sasl", username: longName, password: "secret" }]],
  ])("with %s", async (_, auth) => {
    await using client = await open(ensemble.connectString, { auth });
    await expectLargestToSurvive(ensemble, client);
  });

  test("with identities that addAuth() has added repeatedly", async () => {
    await using client = await open(ensemble.connectString, {});
    for (const auth of [...digests(3), ...digests(3)]) await client.addAuth(auth);
    await expectLargestToSurvive(ensemble, client);
  });

  test("with a digest and a PEM certificate whose subject needs escapes", async () => {
    const tls = issue(`${company}/OU=${"a=#".repeat(20)}/OU=Zürich+UID=${"🦓".repeat(20)}`).pem;
    await using client = await open(ensemble.secureConnectString, { tls, auth: digest("orders") });
    await expectLargestToSurvive(ensemble, client);
  });

  test("with a pfx certificate whose subject has an e-mail address", async () => {
    const { pfx } = issue(`${company}/emailAddress=${"platform-".repeat(10)}@example.com`);
    await using client = await open(ensemble.secureConnectString, { tls: { ca, pfx, passphrase: "secret" } });
    await expectLargestToSurvive(ensemble, client);
  });

  test("with a subject in the encoding T61String", async () => {
    const tls = issue(`${company}/OU=${"é".repeat(60)}`, "nombstr").pem;
    await using client = await open(ensemble.secureConnectString, { tls });
    await expectLargestToSurvive(ensemble, client);
  });

  test("with an empty subject, and schemes that add no identity", async () => {
    const auth = [digest(longName), ...["x509", "ip"].map((scheme) => ({ scheme, credential: "none" }))];
    await using client = await open(ensemble.secureConnectString, { tls: issue("/").pem, auth });
    await expectLargestToSurvive(ensemble, client);
  });

  test.each(["function", "object"])("with a tls %s whose subject grows during the session", async (form) => {
    const tls = issue("/CN=orders").pem;
    await using client = await open(ensemble.secureConnectString, {
      tls: form === "object" ? tls : () => ({ ...tls }),
    });
    const session = await client.whenConnected();
    Object.assign(tls, issue(company.repeat(2)).pem);
    await ensemble.restart(1);
    await eventually(async () => (await client.whoAmI()).some(({ user }) => user.includes("California")));
    await expectLargestToSurvive(ensemble, client);
    expect(session.signal.aborted).toBe(false);
  });

  test.skipIf(!hasKerberos())("with a Kerberos principal that only the keytab names", async () => {
    await using realm = await KerberosRealm.start({ [longName]: "" });
    const systemProperties = { ...realm.ensembleOptions.systemProperties, ...smallBuffer };
    await using own = await startEnsemble({ ...realm.ensembleOptions, ...oneServer, systemProperties });
    onTestFinished(() => void vi.unstubAllEnvs());
    for (const [name, value] of Object.entries(await realm.environment({ keytab: longName }))) vi.stubEnv(name, value);
    await using client = await open(own.connectString, { auth: kerberos({ host: "localhost" }) });
    await expectLargestToSurvive(own, client);
  });
});

test("bursts of locks and puts with eight identities succeed on three servers with a small buffer", async () => {
  await using ensemble = await startEnsemble({ ...oneServer, ...faultFree, nodes: 3, systemProperties: smallBuffer });
  await using client = await open(ensemble.connectString, { auth: digests(8) });
  const epoch = async (): Promise<bigint> => (await client.set("/", null)).mzxid >> 32n;
  const before = await epoch();

  for (const _ of ["new directories", "existing directories"]) {
    const held = numbers(256).map((key) => new Mutex(client, `/locks/${key}`).run(() => key));
    expect(await Promise.all(held)).toEqual(numbers(256));
  }
  const queue = new Queue<number>(client, "/jobs");
  await Promise.all(numbers(256).map((value) => queue.put(value)));
  const taken = await Promise.all(numbers(256).map(() => queue.take()));
  expect(new Set(taken.map(({ value }) => value))).toEqual(new Set(numbers(256)));
  await Promise.all(taken.map((item) => item.ack()));
  expect(await epoch()).toBe(before);
});

test("a server that logs Unreasonable length starts with a larger jute.maxbuffer, and has all data", async () => {
  await using ensemble = await startEnsemble({ ...oneServer, systemProperties: smallBuffer });
  await using client = await open(ensemble.connectString, { auth: digests(8), maxRequestBytes: 1_048_575 });
  await client.create("/jobs");
  await createMany(client, "/jobs", 300);
  await ensemble.restart(1);
  await expect(ensemble.ready()).rejects.toThrow();
  expect(await ensemble.logs(1)).toContain("Unreasonable length");

  onTestFinished(() => void vi.unstubAllEnvs());
  // This variable overrides the command line.
  vi.stubEnv("_JAVA_OPTIONS", "-Djute.maxbuffer=4194304");
  await ensemble.restart(1);
  await ensemble.ready();
  await client.whenConnected();
  expect(await client.children("/jobs")).toHaveLength(300);
});
