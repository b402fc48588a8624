import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, expect, inject, test } from "vitest";
import { PortReservation } from "../../packages/testing/src/ensemble/free-ports.ts";
import { eventually } from "../support/eventually.ts";
import { type RefusingPort, refusingPort } from "../support/network/refusing-port.ts";
import { RunningProcess } from "../support/process/running-process.ts";
import { makeCertificates } from "../support/security/certificates.ts";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { ownPath } from "../support/servers/own-path.ts";
import { providersHere } from "../support/servers/providers.ts";
import { called, calledJson, quorate } from "./support/quorate.ts";

interface Status {
  readonly quorum: boolean;
  readonly servers: readonly {
    readonly server: string;
    readonly mode: string;
    readonly version?: string;
    readonly readOnly: boolean;
  }[];
}

interface Diagnosis {
  readonly healthy: boolean;
  readonly findings: readonly { readonly check: string; readonly verdict: string; readonly found: string }[];
}

let closedPort: RefusingPort;

beforeAll(async () => {
  closedPort = await refusingPort();
});

afterAll(() => closedPort[Symbol.asyncDispose]());

/** A long timeout, so that a busy machine is not mistaken for a dead server. */
const longTimeout = ["--timeout", "30s"];

/** Sets the AdminServer port to one that the test owns. The default would be port 8080. */
const doctor = (adminPort = closedPort.port): string[] => ["doctor", "--admin-port", String(adminPort)];

test("status shows the mode of each member of a real ensemble", async () => {
  // On a busy machine, an election may be in progress.
  await eventually(async () => {
    const options = { connect: inject("zookeeper").connectString };
    const { quorum, servers } = await calledJson<Status>(["status", ...longTimeout], options);
    expect(quorum).toBe(true);
    expect(servers.map(({ mode }) => mode).sort()).toEqual(["follower", "follower", "leader"]);
    for (const { version } of servers) expect(version).toMatch(/^3\./);
    // Only the leader reports the voter count, so it must be found in any position.
    const leaderLast = [...servers].sort((a, b) => Number(a.mode === "leader") - Number(b.mode === "leader"));
    const { stdout } = await called(["status", ...longTimeout], {
      connect: leaderLast.map(({ server }) => server).join(),
    });
    expect(stdout).toContain("quorum: yes, 3 of 3 voters");
    return true;
  });
});

test("status exits with status 1 and names unreachable servers if none responds", async () => {
  const { status, stdout, stderr } = await called(["status", ...longTimeout, "--connect-timeout", "300ms"], {
    connect: closedPort.connectString,
  });
  expect(status).toBe(1);
  expect(stdout).toContain("unreachable");
  expect(stdout).toContain("quorum: unknown");
  expect(stderr).toContain("ECONNREFUSED");
});

test("ls exits with status 6 and names the server if it is unreachable", async () => {
  const { status, stderr } = await called(["ls", "--connect-timeout", "300ms"], { connect: closedPort.connectString });
  expect(status).toBe(6);
  expect(stderr).toContain(closedPort.connectString);
});

test("doctor reports a real ensemble as healthy", async () => {
  const { connectString } = inject("zookeeper");
  await using client = await connect(connectString);
  const root = await ownPath(client);
  await eventually(async () => {
    const { healthy, findings } = await calledJson<Diagnosis>([...doctor(), "--path", root, ...longTimeout], {
      connect: connectString,
    });
    expect(findings.filter(({ verdict }) => verdict === "problem")).toEqual([]);
    expect(healthy).toBe(true);
    expect(new Set(findings.map(({ check }) => check))).toEqual(
      new Set([
        ...connectString.split(",").map((one) => `server ${one}`),
        "quorum",
        "session",
        "identity",
        "reads",
        "writes",
        "clock",
        "clocks",
        "tree",
      ]),
    );
    return true;
  });
  await client.sync("/");
  expect((await client.children("/")).filter((name) => name.startsWith("quorate-doctor"))).toEqual([]);
});

/** Node.js options that shift a process's wall clock. The embedded server derives its time from the monotonic clock. */
function shifted(ms: number): string {
  const program = `const now = Date.now; Date.now = () => now() + ${ms};
    Object.defineProperty(performance, "timeOrigin", { value: performance.timeOrigin + ${ms} });`;
  return `--import=data:text/javascript,${encodeURIComponent(program)}`;
}

test("doctor compares the clocks of a real ensemble with the local clock", async () => {
  const { connectString } = inject("zookeeper");
  await using client = await connect(connectString);
  const root = await ownPath(client);
  const clocksOf = async (env: Readonly<Record<string, string>>): Promise<string[]> => {
    const options = { connect: connectString, env };
    const { stdout } = await quorate([...doctor(), "--json", "--path", root, ...longTimeout], options);
    const { findings } = JSON.parse(stdout) as Diagnosis;
    return findings.filter(({ check }) => check === "clocks").map(({ verdict, found }) => `${verdict}: ${found}`);
  };
  // The reported offset is a lower bound, which shrinks with the time taken to connect.
  expect(await clocksOf({})).toEqual([
    expect.stringMatching(/^ok: 3 of the servers and the local clock agree .*\(by cons\)/),
  ]);
  expect(await clocksOf({ NODE_OPTIONS: shifted(30_000) })).toEqual([
    expect.stringMatching(/^warning: the local clock is (?:2\d|30)\.\d s ahead of the servers, which agree/),
  ]);
  expect(await clocksOf({ NODE_OPTIONS: shifted(-30_000) })).toEqual([
    expect.stringMatching(/^warning: the local clock is (?:2\d|30)\.\d s behind the servers, which agree/),
  ]);
});

test("doctor identifies the server with a skewed clock", async () => {
  const program = `
    const { EmbeddedServer } = await import(${JSON.stringify(import.meta.resolve("../../packages/testing/dist/index.js"))});
    const { connectString } = await EmbeddedServer.start();
    console.log("at", connectString);`;
  await using wrong = new RunningProcess(process.execPath, ["--input-type=module", "--eval", program], {
    env: { NODE_OPTIONS: shifted(30_000) },
  });
  await wrong.waitForOutput(/at \S+\n/);
  const [, there = ""] = /at (\S+)\n/.exec(wrong.stdout) ?? [];
  await using right = await EmbeddedServer.start();
  const { stdout } = await called([...doctor(), "--json"], { connect: `${right.connectString},${there}` });
  const { findings } = JSON.parse(stdout) as Diagnosis;
  const [clocks] = findings.filter(({ check }) => check === "clocks");
  expect(`${clocks?.verdict}: ${clocks?.found}`).toMatch(
    /^warning: the servers differ by (?:2\d|30)\.\d s; relative to the local clock: \S+ \+0 ms, \S+ \+(?:2\d|30)\.\d s$/,
  );
});

test.skipIf(!(await providersHere()).includes("process"))(
  "doctor reads the clock from the AdminServer if a real server does not allow cons",
  async () => {
    await using reservation = new PortReservation();
    const [adminPort = 0] = await reservation.take(1);
    const config = { "4lw.commands.whitelist": "srvr", "admin.enableServer": true, "admin.serverPort": adminPort };
    await using ensemble = await startEnsemble({ provider: "process", nodes: 1, config });
    const clocksOf = async (env: Readonly<Record<string, string>>, port = adminPort): Promise<string[]> => {
      const args = [...doctor(port), "--json", ...longTimeout];
      const { stdout } = await quorate(args, { connect: ensemble.connectString, env });
      const { findings } = JSON.parse(stdout) as Diagnosis;
      return findings.filter(({ check }) => check === "clocks").map(({ verdict, found }) => `${verdict}: ${found}`);
    };
    expect(await clocksOf({})).toEqual([expect.stringMatching(/^ok: .* \(by AdminServer, to the second\)/)]);
    expect(await clocksOf({ NODE_OPTIONS: shifted(30_000) })).toEqual([
      expect.stringMatching(/^warning: the local clock is (?:2\d|30)\.\d s ahead of the servers, which agree/),
    ]);
    // Another service on that port is not mistaken for an AdminServer.
    const { port } = new URL(`tcp://${ensemble.connectString}`);
    expect(await clocksOf({}, Number(port))).toEqual([
      expect.stringContaining("(4lw.commands.whitelist), and no AdminServer responds"),
    ]);
  },
);

test("doctor finds orphaned contenders, duplicate contenders and oversized znodes", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  await client.create("/locks/a/_c_x-lock-0000000001", null, { parents: true });
  await client.create("/locks/b", null);
  for (const name of ["_c_1-lock-0000000001", "_c_2-lock-0000000002"])
    await client.create(`/locks/b/${name}`, null, { mode: "ephemeral" });
  await client.create("/large", Buffer.alloc(2000));
  const { status, stdout } = await called([...doctor(), "--json", "--large", "2000"], {
    connect: server.connectString,
  });
  expect(status).toBe(1);
  const { findings } = JSON.parse(stdout) as Diagnosis;
  const found = findings
    .filter(({ check }) => check === "contenders" || check === "sizes")
    .map((one) => [one.verdict, one.found]);
  expect(found).toEqual([
    ["problem", expect.stringContaining("/locks/a/_c_x-lock-0000000001 is not ephemeral")],
    ["warning", expect.stringMatching(/has 2 contenders at \/locks\/b/)],
    ["warning", expect.stringContaining("/large holds 2000 bytes")],
  ]);
});

test("doctor reports an unreachable server and rejected credentials as problems", async () => {
  const away = await called([...doctor(), ...longTimeout, "--connect-timeout", "300ms"], {
    connect: closedPort.connectString,
  });
  expect(away.status).toBe(1);
  expect(away.stdout).toMatch(new RegExp(`problem\\s+server ${closedPort.connectString}\\s+.*ECONNREFUSED`));
  await using server = await EmbeddedServer.start({ saslUsers: { me: "right" } });
  const env = { QUORATE_AUTH: "sasl:me:wrong-secret" };
  const rejected = await called(doctor(), { connect: server.connectString, env });
  expect(rejected.status).toBe(1);
  expect(rejected.stdout).toMatch(/problem\s+session/);
  expect(rejected.stdout + rejected.stderr).not.toContain("wrong-secret");
  expect(await called(["ls"], { connect: server.connectString, env })).toMatchObject({ status: 5 });
  expect(await called(["ls"], { connect: server.connectString, env: { QUORATE_AUTH: "sasl:me:right" } })).toMatchObject(
    { status: 0 },
  );
});

test("a TLS client certificate works from options and from the environment", async () => {
  const { ca, server: own, client: ours } = await makeCertificates();
  const directory = await mkdtemp(join(tmpdir(), "quorate-tls-"));
  try {
    const files = { ca, cert: ours.cert, key: ours.key };
    for (const [name, text] of Object.entries(files)) await writeFile(join(directory, name), text);
    const [caFile, certFile, keyFile] = ["ca", "cert", "key"].map((name) => join(directory, name)) as [
      string,
      string,
      string,
    ];
    await using server = await EmbeddedServer.start({
      tls: { ...own, ca, requestCert: true, rejectUnauthorized: true },
    });
    const options = { connect: server.connectString };
    const flags = ["--tls-ca", caFile, "--tls-cert", certFile, "--tls-key", keyFile];
    expect(await called(["ls", ...flags], options)).toMatchObject({ status: 0, stdout: "zookeeper\n" });
    const env = { QUORATE_TLS_CA: caFile, QUORATE_TLS_CERT: certFile, QUORATE_TLS_KEY: keyFile };
    expect(await called(["status"], { ...options, env })).toMatchObject({
      status: 0,
      stdout: expect.stringContaining("standalone"),
    });
    const untrusted = await called(["ls", "--tls", "--connect-timeout", "2s"], options);
    expect(untrusted).toMatchObject({ status: 6, stderr: expect.stringContaining("self-signed certificate") });
    expect(await called(["ls", "--tls-ca", "/no/such/file"], options)).toMatchObject({ status: 2 });
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
});
