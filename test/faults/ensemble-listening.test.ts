import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { LocalCluster } from "@quorate/testing";
import { expect, test } from "vitest";
import { type Listening, listening, listeningOf } from "../support/network/listening.ts";
import { skipWithout } from "../support/process/platform.ts";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { childServers } from "../support/servers/leftovers.ts";
import { providersHere } from "../support/servers/providers.ts";

const providers = await providersHere();

/** The published ports of containers, or all listening ports of processes. */
async function socketsOf(label: string, pids: readonly string[]): Promise<readonly Listening[]> {
  if (pids.length > 0) return (await Promise.all(pids.map(listeningOf))).flat();
  const { stdout } = await promisify(execFile)("docker", [
    "ps",
    "--filter",
    `label=${label}`,
    "--format",
    "{{.Ports}}",
  ]);
  const ports = new Set([...stdout.matchAll(/:(\d+)->/g)].map(([, port]) => Number(port)));
  return (await listening()).filter(({ port }) => ports.has(port));
}

test.each(providers)("ZooKeeperEnsemble members listen only on loopback, provider %s", async (provider) => {
  skipWithout("/proc");
  const mark = `${process.pid}-listening`;
  const config = { "admin.enableServer": true, "admin.serverPort": 0 };
  await using ensemble = await startEnsemble({
    provider,
    nodes: 2,
    observers: 1,
    labels: { "org.quorate.listening": mark },
    ...(provider === "process" && { config }),
  });
  const sockets = await socketsOf(`org.quorate.listening=${mark}`, provider === "process" ? await childServers() : []);
  // Each process has a client port, an election port and an admin port. The leader also has a quorum port.
  expect(sockets).toHaveLength(provider === "process" ? 3 * ensemble.members.length + 1 : ensemble.members.length);
  expect(sockets.filter(({ isLoopback }) => !isLoopback)).toEqual([]);
});

test.each(providers)("LocalCluster members listen only on loopback, provider %s", async (provider) => {
  skipWithout("/proc");
  const directory = await mkdtemp(join(tmpdir(), "quorate-listening-"));
  const mark = `${process.pid}-local-cluster`;
  try {
    const labels = { "org.quorate.listening": mark };
    const ensemble = await LocalCluster.create(directory, { provider, nodes: 2, firstPort: 31_400, labels });
    const ids = ensemble.members.map(({ id }) => id);
    await Promise.all(ids.map((id) => ensemble.start(id)));
    await ensemble.ready();
    const pidOf = async (id: number) => (await readFile(join(directory, String(id), "pid"), "utf8")).trim();
    const pids = provider === "process" ? await Promise.all(ids.map(pidOf)) : [];
    const sockets = await socketsOf(`org.quorate.listening=${mark}`, pids);
    expect(sockets).toHaveLength(provider === "process" ? 2 * ids.length + 1 : ids.length);
    expect(sockets.filter(({ isLoopback }) => !isLoopback)).toEqual([]);
  } finally {
    await LocalCluster.remove(directory);
    await rm(directory, { recursive: true, force: true });
  }
});
