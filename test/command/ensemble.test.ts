import { once } from "node:events";
import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { connect } from "@quorate/core";
import { LocalCluster } from "@quorate/testing";
import { afterEach, beforeEach, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { refusingPort } from "../support/network/refusing-port.ts";
import { provider } from "../support/servers/ensembles.ts";
import { dockerLeftovers } from "../support/servers/leftovers.ts";
import { providersHere } from "../support/servers/providers.ts";
import { called, calledJson, QuorateProcess, quorate, quorateJson } from "./support/quorate.ts";

interface View {
  readonly connectString: string;
  readonly quorum: boolean;
  readonly asConfigured: boolean;
  readonly members: readonly { readonly id: number; readonly role: string; readonly mode: string }[];
}

let directory: string;
let dir: string;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), "quorate-ensemble-command-"));
  // Home directories can have such names, and ZooKeeper reads zoo.cfg as Latin-1.
  dir = join(directory, "josé's zoo");
});

afterEach(async () => {
  await quorate(["ensemble", "down", "--dir", dir]);
  await rm(directory, { recursive: true, force: true });
});

const up = (...more: string[]): string[] => [
  "ensemble",
  "up",
  "--dir",
  dir,
  "--port",
  "31100",
  "--provider",
  provider === "process" ? "process" : "docker",
  ...more,
];

/** Each process would load Testcontainers again, which takes seconds. The `ensemble` commands need no connect string. */
const inProcess = { connect: "" };

test("ensemble stop, start and restart keep the data until ensemble down", async () => {
  const first = await quorateJson<View>(up("--observers", "1"));
  expect(first).toMatchObject({ quorum: true, asConfigured: true });
  expect(first.members.map(({ role }) => role)).toEqual(["participant", "participant", "participant", "observer"]);
  expect(first.members.map(({ mode }) => mode).sort()).toEqual(["follower", "follower", "leader", "observer"]);
  expect(await readFile(join(dir, "2", "data", "myid"), "utf8")).toBe("2\n");
  const zooCfg = await readFile(join(dir, "4", "conf", "zoo.cfg"), "utf8");
  expect(zooCfg).toContain("peerType=observer\n");
  // IP addresses can move between members across restarts, so each member needs unique ports.
  const peerPorts = [...zooCfg.matchAll(/^server\.\d=[^:]+:(\d+):(\d+)/gm)].flatMap(([, ...ports]) => ports);
  expect(new Set(peerPorts).size).toBe(8);
  {
    await using client = await connect(first.connectString);
    await client.create("/kept", "data");
  }
  // Options that conflict with the existing ensemble are rejected.
  expect(await called(up("--nodes", "5"), inProcess)).toMatchObject({ status: 4 });

  const stopped = await quorateJson<View>(["ensemble", "stop", "1", "2", "--dir", dir]);
  expect(stopped.members.map(({ mode }) => mode).slice(0, 2)).toEqual(["stopped", "stopped"]);
  expect(stopped.quorum).toBe(false);
  expect(await called(["ensemble", "status", "--dir", dir], inProcess)).toMatchObject({ status: 1 });
  expect(await called(["ensemble", "stop", "9", "--dir", dir], inProcess)).toMatchObject({ status: 2 });

  expect(await quorate(["ensemble", "start", "--timeout", "1ms", "--dir", dir])).toMatchObject({ status: 7 });
  expect(await calledJson<View>(["ensemble", "start", "--dir", dir], inProcess)).toMatchObject({
    quorum: true,
    asConfigured: true,
  });
  // Restart one at a time while the members are serving, and all together when they are stopped.
  for (const before of [[], ["ensemble", "stop", "--dir", dir]]) {
    if (before.length > 0) await calledJson(before, inProcess);
    expect(await calledJson<View>(["ensemble", "restart", "--dir", dir], inProcess)).toMatchObject({
      quorum: true,
      asConfigured: true,
    });
  }
  const again = await calledJson<View>(up(), inProcess);
  expect(again.connectString).toBe(first.connectString);
  expect(await called(["get", "/kept"], { connect: again.connectString })).toMatchObject({ stdout: "data" });
  expect(await called(["status"], { connect: again.connectString })).toMatchObject({ status: 0 });

  const { id } = JSON.parse(await readFile(join(dir, "ensemble.json"), "utf8")) as { readonly id: string };
  expect(await quorate(["ensemble", "down", "--dir", dir])).toMatchObject({ status: 0 });
  expect(await readdir(dir)).toEqual([]);
  expect(await readdir(directory)).toEqual([basename(dir)]);
  if (provider === "docker") expect(await dockerLeftovers(`org.quorate.ensemble=${id}`)).toEqual([]);
  expect(await quorate(["ensemble", "status", "--dir", dir])).toMatchObject({ status: 3 });
  expect(await quorate(["ensemble", "down", "--dir", dir])).toMatchObject({ status: 0 });
}, 300_000);

test.skipIf(!(await providersHere()).includes("process"))(
  "only one concurrent setup of a directory succeeds, and ensemble start prints the cause of a failure last",
  async () => {
    const options = { nodes: 1, provider: "process", firstPort: 31_180 } as const;
    const setUp = await Promise.allSettled([1, 2].map(() => LocalCluster.create(dir, options)));
    const rejected = setUp.flatMap((result) => (result.status === "rejected" ? [result.reason] : []));
    expect(rejected).toEqual([expect.objectContaining({ code: "ENSEMBLE" })]);
    // The locale that cron provides.
    await quorateJson(["ensemble", "start", "--dir", dir], { env: { LC_ALL: "C" } });
    const view = await quorateJson<View>(["ensemble", "stop", "--dir", dir]);
    const port = Number(view.connectString.split(":")[1]);
    const start = ["ensemble", "start", "--dir", dir];
    {
      // A process that has just exited may hold its port a moment longer.
      const other = await eventually(async () => {
        const server = createServer().listen(port, "127.0.0.1");
        await once(server, "listening");
        return server;
      });
      const taken = await quorate(start);
      expect(taken.status).toBe(8);
      expect(taken.stderr).toContain(`quorate: member 1: cannot start: port ${port} is still taken by another process`);
      other.close();
    }
    await writeFile(join(dir, "1", "conf", "zoo.cfg"), "tickTime=soon\n");
    const { status, stderr } = await quorate(start);
    expect(status).toBe(8);
    expect(stderr).toMatch(/\nquorate: member 1 has exited: .*NumberFormatException.*\n$/);
  },
);

test.skipIf(provider === "process" || !(await providersHere()).includes("process"))(
  "ensemble up falls back to Java processes with a warning if Docker cannot pull the image",
  async () => {
    await using closedPort = await refusingPort();
    const image = `${closedPort.connectString}/zookeeper:1`;
    const one = ["ensemble", "up", "--dir", dir, "--port", "31190", "--nodes", "1", "--image", image];
    const { status, stdout, stderr } = await quorate(one);
    expect(stderr).toMatch(
      new RegExp(`warning: Docker cannot pull the image ${image} .*: using Java processes instead\n`),
    );
    expect([status, stdout], stderr).toEqual([0, expect.stringContaining("quorum: yes")]);
    const named = await quorate([...one.with(3, join(directory, "named")), "--provider", "docker"]);
    expect(named).toMatchObject({ status: 8, stderr: expect.stringContaining(`docker pull ${image}`) });
  },
);

test.skipIf(!(await providersHere()).includes("process"))(
  "ensemble up exits with 4 if --port or --image differs from the existing ensemble's",
  async () => {
    await LocalCluster.create(dir, { nodes: 1, provider: "process", firstPort: 31_170 });
    for (const option of ["--port=31171", "--image=zookeeper:3.8"]) {
      const result = await quorate(["ensemble", "up", "--dir", dir, option]);
      expect(result).toMatchObject({ status: 4, stderr: expect.stringContaining("port 31170") });
    }
  },
);

test("Ctrl-C during ensemble up leaves no files", async () => {
  await using starting = new QuorateProcess(up());
  await starting.waitForOutput(/starting|quorum/);
  starting.kill("SIGINT");
  const { status } = await starting.result;
  // The ensemble may have become ready before the signal.
  if (status === 0) return;
  expect(status).toBe(130);
  expect(await readdir(dir)).toEqual([]);
});

test("ensemble config writes each machine's files and warns about an even number of voters", async () => {
  const out = join(directory, "out");
  const { status, stderr } = await quorate([
    "ensemble",
    "config",
    "--server",
    "zk1",
    "zk2",
    "--observer",
    "zk3",
    "--out",
    out,
  ]);
  expect(status).toBe(0);
  expect(stderr).toContain("even number");
  expect((await readdir(out)).sort()).toEqual(["1-zk1", "2-zk2", "3-zk3"]);
  expect(await readFile(join(out, "3-zk3", "zoo.cfg"), "utf8")).toMatch(/server\.3=zk3:2888:3888:observer\n$/);
  const again = ["ensemble", "config", "--server", "zk1", "--out", out];
  expect(await quorate(again)).toMatchObject({ status: 2, stderr: expect.stringContaining("--force") });
  expect(await quorate(["ensemble", "config"])).toMatchObject({ status: 2 });
});
