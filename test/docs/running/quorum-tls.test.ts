/** Starts two real members with the zoo.cfg lines of the security page. */
import { execFile } from "node:child_process";
import { copyFile, mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { createConnection } from "node:net";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { describe, expect, onTestFinished, test } from "vitest";
import { PortReservation } from "../../../packages/testing/src/ensemble/free-ports.ts";
import { nettyClassPath } from "../../../scripts/environment/netty.mjs";
import { isInstalled } from "../../../scripts/environment/packages.mjs";
import { eventually } from "../../support/eventually.ts";
import { RunningProcess } from "../../support/process/running-process.ts";
import { homeOfRelease } from "../../support/servers/releases.ts";
import { codeBlock } from "../documents.ts";

const section = "docs/operating/security.md#tls";
const zookeeperHome = homeOfRelease("3.10");
const canRun = zookeeperHome !== undefined && isInstalled("mvn");
const ids = [1, 2];

interface Setup {
  readonly lines: string;
  /** Whether a member's certificate has its IP address in addition to its host name. */
  readonly hasAddress: boolean;
  /** The CA of each trust store. The CA `members` signs the members' certificates. */
  readonly trustStores: Readonly<Record<string, "members" | "clients">>;
}

interface Member {
  readonly process: RunningProcess;
  readonly clientPort: number;
}

async function writeStores(cwd: string, { hasAddress, trustStores }: Setup): Promise<void> {
  const openssl = (args: string): Promise<unknown> => promisify(execFile)("openssl", args.split(" "), { cwd });
  const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2";
  for (const ca of ["members", "clients"]) await openssl(`${request} -subj /CN=${ca} -keyout ${ca}.key -out ${ca}.pem`);
  for (const id of ids) {
    const host = `zk${id}.example.org`;
    const names = `DNS:${host}${hasAddress ? ",IP:127.0.0.1" : ""}`;
    const extensions = `-addext basicConstraints=CA:false -addext subjectAltName=${names}`;
    await openssl(
      `${request} -subj /CN=${host} -CA members.pem -CAkey members.key ${extensions} -keyout key -out cert`,
    );
    await openssl(`pkcs12 -export -in cert -inkey key -passout pass:secret -out ${id}/keystore.p12`);
    for (const [name, ca] of Object.entries(trustStores)) {
      await copyFile(join(cwd, `${ca}.pem`), join(cwd, `${id}`, name));
    }
  }
}

/** The members run until the test ends. */
async function startMembers(setup: Setup): Promise<readonly Member[]> {
  const directory = await mkdtemp(join(tmpdir(), "quorate-quorum-tls-"));
  const ports = new PortReservation();
  const members: Member[] = [];
  onTestFinished(async () => {
    await Promise.all(members.map(({ process }) => process[Symbol.asyncDispose]()));
    await ports[Symbol.asyncDispose]();
    await rm(directory, { recursive: true, force: true });
  });
  for (const id of ids) await mkdir(join(directory, `${id}`));
  await writeStores(directory, setup);
  // Java resolves names with this file alone. As in many networks, a reverse lookup does not return a member's name.
  const hosts = join(directory, "hosts");
  await writeFile(hosts, "127.0.0.1 localhost zk1.example.org zk2.example.org\n");
  const classPath = [await nettyClassPath(), `${zookeeperHome}/lib/*`].join(delimiter);
  const servers: string[] = [];
  for (const id of ids) servers.push(`server.${id}=zk${id}.example.org:${(await ports.take(2)).join(":")}`);

  for (const id of ids) {
    const home = join(directory, `${id}`);
    const [clientPort = 0, securePort = 0] = await ports.take(2);
    const config = [
      `tickTime=2000\ninitLimit=30\nsyncLimit=30\nadmin.enableServer=false\ndataDir=${home}`,
      `clientPort=${clientPort}\nclientPortAddress=127.0.0.1\nsecureClientPortAddress=127.0.0.1`,
      ...servers,
      setup.lines.replaceAll("/etc/zookeeper", home).replaceAll("=...", "=secret").replace("=2281", `=${securePort}`),
    ];
    await writeFile(join(home, "zoo.cfg"), config.join("\n"));
    await writeFile(join(home, "myid"), `${id}`);
    const process = new RunningProcess("java", [
      "-Xmx128m",
      "-XX:+UseSerialGC",
      "-XX:TieredStopAtLevel=1",
      `-Djdk.net.hosts.file=${hosts}`,
      // Only Java's debug output says why a member has rejected a certificate.
      "-Djavax.net.debug=ssl:handshake",
      "-Dzookeeper.fastleader.maxNotificationInterval=1000",
      "-cp",
      classPath,
      "org.apache.zookeeper.server.quorum.QuorumPeerMain",
      join(home, "zoo.cfg"),
    ]);
    members.push({ process, clientPort });
  }
  return members;
}

/** A member has a mode only while it is part of a quorum. */
async function modeOf({ clientPort }: Member): Promise<string | undefined> {
  const socket = createConnection(clientPort, "127.0.0.1");
  socket.write("srvr");
  return /^Mode: (\w+)/m.exec(await text(socket))?.[1];
}

async function expectQuorum(members: readonly Member[]): Promise<void> {
  await eventually(
    async () => expect(new Set(await Promise.all(members.map(modeOf)))).toEqual(new Set(["leader", "follower"])),
    { intervalMs: 250 },
  );
}

describe.runIf(canRun)("on ZooKeeper 3.10, the TLS lines of the security page", () => {
  const lines = codeBlock(section, "properties").code;
  const trustStores = { "truststore.pem": "members" } as const;

  test("form a quorum if each certificate has its member's IP address", async () => {
    await expectQuorum(await startMembers({ lines, hasAddress: true, trustStores }));
  });

  test("reject a member whose certificate has only a host name", async () => {
    const members = await startMembers({ lines, hasAddress: false, trustStores });
    await eventually(() => members.some(({ process }) => process.stderr.includes("CertificateException")));
    expect(await Promise.all(members.map(modeOf))).toEqual([undefined, undefined]);
  });

  test("form a quorum with only host names if the lines for changing addresses follow", async () => {
    const members = await startMembers({
      lines: lines + codeBlock(`${section} 2`, "properties").code,
      hasAddress: false,
      trustStores: { "truststore.pem": "clients", "members-ca.pem": "members" },
    });
    await expectQuorum(members);
  });
});
