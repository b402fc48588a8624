import { execFile } from "node:child_process";
import { createPrivateKey } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { connect } from "@quorate/core";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { addressOf } from "../support/network/wire.ts";
import type { Result } from "../support/process/running-process.ts";
import { type Certificates, makeCertificates } from "../support/security/certificates.ts";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { ownPath } from "../support/servers/own-path.ts";
import { called, calledJson, QuorateProcess, quorate } from "./support/quorate.ts";

const passphrase = "open-sesame-4711";
let trusted: Certificates;
let ensemble: ZooKeeperEnsemble;
let directory: string;

beforeAll(async () => {
  const foreign = await makeCertificates();
  trusted = await makeCertificates();
  ensemble = await startEnsemble({
    nodes: 1,
    tls: { ...trusted.server, ca: trusted.ca, clientAuth: "need" },
    systemProperties: {
      "zookeeper.authProvider.x509": "org.apache.zookeeper.server.auth.X509AuthenticationProvider",
    },
  });
  directory = await mkdtemp(join(tmpdir(), "quorate-tls-"));
  const locked = createPrivateKey(trusted.client.key).export({
    type: "pkcs8",
    format: "pem",
    cipher: "aes-256-cbc",
    passphrase,
  });
  const files = {
    ca: trusted.ca,
    cert: trusted.client.cert,
    key: trusted.client.key,
    "locked-key": locked.toString(),
    passphrase: `${passphrase}\n`,
    "wrong-passphrase": "not-it-8842",
    "foreign-ca": foreign.ca,
    "foreign-cert": foreign.client.cert,
    "foreign-key": foreign.client.key,
    "no-key": "this is no key",
    auth: "digest:ada:lovelace-1815\n",
    "wrong-auth": "digest:ada:babbage-1791\n",
  };
  for (const [name, text] of Object.entries(files)) await writeFile(file(name), text, { mode: 0o600 });
});

afterAll(async () => {
  await ensemble?.close();
  if (directory !== undefined) await rm(directory, { recursive: true, force: true });
});

const file = (name: string): string => join(directory, name);

/** Configures TLS through environment variables, as in a container. */
const byEnvironment = (changes: Readonly<Record<string, string>> = {}): Record<string, string> => ({
  QUORATE_TLS_CA: file("ca"),
  QUORATE_TLS_CERT: file("cert"),
  QUORATE_TLS_KEY: file("key"),
  ...changes,
});

const secure = (): { readonly connect: string } => ({ connect: ensemble.secureConnectString });

/** Sets the AdminServer port to one that the test owns. The default would be port 8080. */
const doctor = (): string[] => ["doctor", "--admin-port", String(addressOf(ensemble.connectString).port)];

describe("with a real server that requires a client certificate", () => {
  test("demo connects its workers with TLS", async () => {
    await using demo = new QuorateProcess(["demo"], { ...secure(), env: byEnvironment() });
    await demo.waitForOutput("holds the lock");
    demo.kill("SIGINT");
    expect(await demo.result).toMatchObject({ status: 130 });
  });

  test("ls, create, get, set, status and doctor work with TLS files from the environment", async () => {
    const options = { ...secure(), env: byEnvironment() };
    await using client = await connect(ensemble.connectString);
    const root = await ownPath(client);
    expect(await called(["create", `${root}/a`, "one"], options)).toMatchObject({ status: 0 });
    expect(await called(["ls", root], options)).toMatchObject({ status: 0, stdout: "a\n" });
    expect(await called(["set", `${root}/a`, "two"], options)).toMatchObject({ status: 0 });
    expect(await called(["get", `${root}/a`], options)).toMatchObject({ status: 0, stdout: "two" });
    expect(Buffer.from((await client.get(`${root}/a`)).data ?? []).toString()).toBe("two");
    expect(await calledJson(["status"], options)).toMatchObject({ quorum: true, servers: [{ mode: "standalone" }] });
    interface Diagnosis {
      readonly findings: readonly { readonly check: string; readonly found: string }[];
    }
    const { findings } = await calledJson<Diagnosis>([...doctor(), "--path", root], options);
    const found = new Map(findings.map((finding) => [finding.check, finding.found]));
    expect(found.get("identity")).toContain("x509:CN=client");
    expect(found.get(`server ${ensemble.secureConnectString}`)).toContain("TLS verified");
  });

  test("doctor --tls-insecure reports TLS as not verified", async () => {
    const env = byEnvironment({ QUORATE_TLS_CA: file("foreign-ca") });
    const { stdout } = await called([...doctor(), "--path", "/zookeeper", "--tls-insecure"], { ...secure(), env });
    expect(stdout).toContain("TLS not verified");
    expect(stdout).not.toContain("TLS verified");
  });

  test("an encrypted key works with a passphrase from the environment or a file", async () => {
    const key = { QUORATE_TLS_KEY: file("locked-key") };
    const given = byEnvironment({ ...key, QUORATE_TLS_PASSPHRASE: passphrase });
    expect(await called(["ls"], { ...secure(), env: given })).toMatchObject({ status: 0 });
    const byFile = ["ls", "--tls-passphrase-file", file("passphrase")];
    expect(await called(byFile, { ...secure(), env: byEnvironment(key) })).toMatchObject({ status: 0 });
  });

  test("a znode created by one identity is not readable by another", async () => {
    await using client = await connect(ensemble.connectString);
    const root = await ownPath(client);
    const mine = { ...secure(), env: byEnvironment({ QUORATE_AUTH_FILE: file("auth") }) };
    expect(await called(["create", `${root}/mine`, "secret data", "--acl", "auth::cdrwa"], mine)).toMatchObject({
      status: 0,
    });
    expect(await called(["get", `${root}/mine`], mine)).toMatchObject({ status: 0, stdout: "secret data" });
    const byText = { connect: ensemble.connectString, env: { QUORATE_AUTH: "digest:ada:lovelace-1815" } };
    expect(await called(["get", `${root}/mine`], byText)).toMatchObject({ status: 0, stdout: "secret data" });
    // ZooKeeper accepts any digest credentials; wrong ones simply match no ACL.
    const wrong = { connect: ensemble.connectString, env: { QUORATE_AUTH_FILE: file("wrong-auth") } };
    for (const args of [["get"], ["set"], ["get", "--json"]]) {
      const [name = "", ...more] = args;
      const rejected = await called([name, `${root}/mine`, ...(name === "set" ? ["x"] : []), ...more], wrong);
      expect(rejected).toMatchObject({
        status: 5,
        stdout: "",
        stderr: expect.stringMatching(/not permitted|NO_AUTH/i),
      });
      expectNoSecret(rejected);
    }
  });
});

function expectNoSecret({ stdout, stderr }: Result): void {
  expect(stdout + stderr).not.toMatch(
    new RegExp(`${passphrase}|not-it-8842|lovelace-1815|babbage-1791|secret data|PRIVATE KEY|this is no key`),
  );
}

interface RejectedCase {
  readonly who: string;
  readonly env: () => Record<string, string>;
  readonly args?: () => readonly string[];
  readonly status: number;
  readonly says: RegExp;
}

const rejected: readonly RejectedCase[] = [
  {
    who: "a server certificate from another CA",
    env: () => byEnvironment({ QUORATE_TLS_CA: file("foreign-ca") }),
    status: 6,
    says: /certificate/,
  },
  {
    who: "a server certificate for another host name",
    env: () => byEnvironment({ QUORATE_TLS_SERVERNAME: "zk.example" }),
    status: 6,
    says: /zk\.example/,
  },
  {
    who: "a missing client certificate",
    env: () => ({ QUORATE_TLS_CA: file("ca") }),
    status: 6,
    says: /TLS failed: .*alert/,
  },
  {
    who: "a client certificate from another CA",
    env: () => byEnvironment({ QUORATE_TLS_CERT: file("foreign-cert"), QUORATE_TLS_KEY: file("foreign-key") }),
    status: 6,
    says: /TLS failed: .*alert/,
  },
  {
    who: "a key that does not match the certificate",
    env: () => byEnvironment({ QUORATE_TLS_KEY: file("foreign-key") }),
    status: 2,
    says: /key values mismatch/,
  },
  {
    who: "a CA file without certificates",
    env: () => byEnvironment({ QUORATE_TLS_CA: file("no-key") }),
    status: 2,
    says: /no certificate in PEM/,
  },
  {
    who: "a key file without a key",
    env: () => byEnvironment({ QUORATE_TLS_KEY: file("no-key") }),
    status: 2,
    says: /no private key in PEM/,
  },
  {
    who: "an encrypted key without a passphrase",
    env: () => byEnvironment({ QUORATE_TLS_KEY: file("locked-key") }),
    status: 2,
    says: /needs a passphrase/,
  },
  {
    who: "a wrong passphrase",
    env: () => byEnvironment({ QUORATE_TLS_KEY: file("locked-key"), QUORATE_TLS_PASSPHRASE: "not-it-8842" }),
    status: 2,
    says: /cannot be decrypted with this passphrase/,
  },
  {
    who: "a wrong passphrase in a file",
    env: () => byEnvironment({ QUORATE_TLS_KEY: file("locked-key") }),
    args: () => ["--tls-passphrase-file", file("wrong-passphrase")],
    status: 2,
    says: /cannot be decrypted with this passphrase/,
  },
];

describe.concurrent("ls fails with the reason and a specific status, without printing secrets, on", () => {
  test.for(rejected)("$who", async ({ env, args = () => [], status, says }, { expect: expectHere }) => {
    const options = { ...secure(), env: env() };
    const common = ["--connect-timeout", "5s", ...args()];
    const plain = await quorate(["ls", ...common], options);
    expectHere(plain).toMatchObject({ status, stdout: "", stderr: expect.stringMatching(says) });
    expectHere(plain.stderr.trim().split("\n").length).toBeLessThan(4);
    const json = await quorate(["ls", "--json", ...common], options);
    expectHere(json.status).toBe(status);
    expectHere(JSON.parse(json.stderr.trim().split("\n").at(-1) ?? "")).toMatchObject({
      error: { code: expect.any(String), message: expect.stringMatching(says) },
    });
    for (const result of [plain, json]) expectNoSecret(result);
  });
});

test("secrets do not appear in the ps output of lock or its command", async () => {
  const env = byEnvironment({ QUORATE_AUTH: "digest:ada:lovelace-1815", QUORATE_TLS_KEY: file("locked-key") });
  await using client = await connect(ensemble.connectString);
  const root = await ownPath(client);
  await using running = new QuorateProcess(["lock", `${root}/lock`, "--", "sh", "-c", "echo started; exec sleep 60"], {
    ...secure(),
    env: { ...env, QUORATE_TLS_PASSPHRASE: passphrase },
  });
  await running.waitForOutput("started");
  const { stdout } = await promisify(execFile)("ps", ["-A", "-o", "args"]);
  expect(stdout).toContain(`${root}/lock`);
  expect(stdout).not.toMatch(/lovelace|sesame/);
  running.kill("SIGTERM");
  await running.result;
});
