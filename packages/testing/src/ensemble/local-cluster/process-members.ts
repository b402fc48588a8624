import { mkdir, realpath, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { UnsupportedError } from "@quorate/core";
import type { Backend } from "../backend.ts";
import { consecutivePorts, PortReservation } from "../free-ports.ts";
import { formatZooCfg, listeningAt, loopback, type PeerAddress } from "../member-files.ts";
import type { MemberPlan } from "../options.ts";
import { javaRuntime } from "../process/java-runtime.ts";
import { type ClusterDescription, type MemberDescription, memberHome, recommendedSettings } from "./description.ts";
import { DetachedMember } from "./detached-member.ts";

/** Allocates local ports for each member. */
export async function planProcessMembers(
  members: readonly MemberPlan[],
  firstPort: number,
): Promise<MemberDescription[]> {
  const clientPorts = await consecutivePorts(firstPort, members.length);
  await using reservation = new PortReservation();
  const peerPorts = await reservation.take(2 * members.length);
  return members.map((member, index) => ({
    ...member,
    clientPort: clientPorts[index] ?? 0,
    quorumPort: peerPorts[2 * index] ?? 0,
    electionPort: peerPorts[2 * index + 1] ?? 0,
  }));
}

/** Writes the directories and files of every member. */
export async function writeProcessMembers(
  directory: string,
  { members }: ClusterDescription,
  config: Readonly<Record<string, string>>,
): Promise<void> {
  const peers = members.map(
    ({ id, role, quorumPort = 0, electionPort = 0 }): PeerAddress => ({
      id,
      role,
      host: loopback,
      quorumPort,
      electionPort,
    }),
  );
  for (const { id, role, clientPort } of members) {
    const home = memberHome(directory, id);
    const [confDir, dataDir, dataLogDir] = [join(home, "conf"), join(home, "data"), join(home, "datalog")];
    for (const path of [confDir, dataDir, dataLogDir]) await mkdir(path, { recursive: true });
    const settings = {
      ...recommendedSettings,
      dataDir,
      dataLogDir,
      clientPort,
      ...listeningAt(loopback, "secureClientPort" in config),
      ...memberSettings(role, members.length),
      ...config,
    };
    await writeFile(join(confDir, "zoo.cfg"), formatZooCfg(settings, members.length === 1 ? [] : peers));
    await writeFile(join(dataDir, "myid"), `${id}\n`);
  }
}

export function memberSettings(role: MemberPlan["role"], size: number): Record<string, string> {
  return {
    ...(size === 1 ? {} : { standaloneEnabled: "false" }),
    ...(role === "observer" ? { peerType: "observer" } : {}),
  };
}

/** @throws EnsembleError if Java or ZooKeeper's jars are missing */
export async function openProcessMembers(directory: string, { members }: ClusterDescription): Promise<Backend> {
  const runtime = await javaRuntime();
  const realDirectory = await realpath(directory);
  const detached = members.map(({ id, clientPort }) => {
    const home = memberHome(realDirectory, id);
    // A member that an earlier release started has the path without its symbolic links resolved.
    const configPaths = [home, memberHome(directory, id)].map((path) => join(path, "conf", "zoo.cfg"));
    const main = "org.apache.zookeeper.server.quorum.QuorumPeerMain";
    const args = ["-Xmx256m", "-cp", runtime.classPath, main, join(home, "conf", "zoo.cfg")];
    const command = { program: runtime.java, args, logFile: join(home, "log") };
    return [id, new DetachedMember(id, command, join(home, "pid"), clientPort, configPaths)] as const;
  });
  return {
    provider: "process",
    members: new Map(detached),
    partition: () => Promise.reject(new UnsupportedError("a local cluster does not support partitions")),
    async dispose() {
      await Promise.all(detached.map(([, member]) => member.stop()));
    },
  };
}
