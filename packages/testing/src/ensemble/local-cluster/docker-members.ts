import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { UnsupportedError } from "@quorate/core";
import { type ContainerRuntimeClient, getContainerRuntimeClient } from "testcontainers";
import { EnsembleError } from "../../errors.ts";
import type { Backend } from "../backend.ts";
import {
  dockerLayout,
  ensembleLabel,
  hostOf,
  lookupSettings,
  memberLabel,
  peerPortsOf,
  removeLabelled,
} from "../docker/backend.ts";
import { resolveImage } from "../docker/image.ts";
import { DockerMember } from "../docker/member.ts";
import { dnsOptions } from "../docker/networks.ts";
import { consecutivePorts } from "../free-ports.ts";
import { formatZooCfg, loopback, type PeerAddress } from "../member-files.ts";
import type { MemberPlan } from "../options.ts";
import { type ClusterDescription, type MemberDescription, memberHome, recommendedSettings } from "./description.ts";
import { memberSettings } from "./process-members.ts";

export async function planDockerMembers(
  members: readonly MemberPlan[],
  firstPort: number,
): Promise<MemberDescription[]> {
  const clientPorts = await consecutivePorts(firstPort, members.length);
  return members.map((member, index) => ({ ...member, clientPort: clientPorts[index] ?? 0 }));
}

/** Creates every member's files and container, and their shared network. Does not start them. */
export async function writeDockerMembers(
  directory: string,
  description: ClusterDescription,
  config: Readonly<Record<string, string>>,
  extraLabels: Readonly<Record<string, string>>,
): Promise<void> {
  const client = await getContainerRuntimeClient();
  const { members, id: ensembleId } = description;
  const image = resolveImage(description.image ?? "");
  const labels = { ...extraLabels, [ensembleLabel]: ensembleId };
  const network = `quorate-${ensembleId}`;
  try {
    const user = await hostUserOf(client);
    await client.network.create({ Name: network, CheckDuplicate: true, Driver: "bridge", Labels: labels });
    for (const member of members) {
      const home = memberHome(directory, member.id);
      await writeFiles(home, member, members, config);
      await client.container.dockerode.createContainer({
        ...containerOf(member, home, image, network, labels),
        ...user,
      });
    }
  } catch (cause) {
    await removeLabelled(client, `${ensembleLabel}=${ensembleId}`);
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new EnsembleError(`Docker cannot run ${image}: ${reason}`, { cause });
  }
}

async function writeFiles(
  home: string,
  { id, role }: MemberDescription,
  members: readonly MemberDescription[],
  config: Readonly<Record<string, string>>,
): Promise<void> {
  for (const name of ["conf", "data", "datalog"]) await mkdir(join(home, name), { recursive: true });
  const peers = members.map((peer): PeerAddress => {
    // The member's own name may not resolve yet when it starts listening.
    const host = peer.id === id ? "0.0.0.0" : hostOf(peer.id);
    return { id: peer.id, role: peer.role, host, ...peerPortsOf(peer.id) };
  });
  const { dataDir, dataLogDir, clientPort } = dockerLayout;
  const settings = {
    ...recommendedSettings,
    dataDir,
    dataLogDir,
    clientPort,
    ...memberSettings(role, members.length),
    ...config,
  };
  await writeFile(join(home, "conf", "zoo.cfg"), formatZooCfg(settings, members.length === 1 ? [] : peers));
  await writeFile(join(home, "conf", lookupSettings.fileName), lookupSettings.content);
  await writeFile(join(home, "data", "myid"), `${id}\n`);
}

type ContainerCreation = Parameters<ContainerRuntimeClient["container"]["dockerode"]["createContainer"]>[0];

/** Runs a container as the current user of the host, so that it can write the mounted files and the user can delete them. */
async function hostUserOf(client: ContainerRuntimeClient): Promise<ContainerCreation> {
  const info: Readonly<Record<string, unknown>> = await client.container.dockerode.info();
  // Podman 4.3 reports only `Rootless`.
  if (info["Rootless"] === true || String(info["SecurityOptions"]).includes("name=rootless")) {
    // Rootless Docker and Podman map the container's root to the current user. The official image's entry point would
    // switch from root to another user, and transfer the files to that user.
    return { User: "0:0", Entrypoint: ["zkServer.sh"], Cmd: ["start-foreground"] };
  }
  return process.getuid === undefined ? {} : { User: `${process.getuid()}:${process.getgid?.() ?? 0}` };
}

function containerOf(
  { id, clientPort }: MemberDescription,
  home: string,
  image: string,
  network: string,
  labels: Readonly<Record<string, string>>,
): ContainerCreation {
  const port = `${dockerLayout.clientPort}/tcp`;
  const { confDir, dataDir, dataLogDir } = dockerLayout;
  const lookups = `${confDir}/${lookupSettings.fileName}`;
  return {
    Image: image,
    Labels: { ...labels, [memberLabel]: String(id) },
    Env: [`ZOO_MY_ID=${id}`, "ZK_SERVER_HEAP=256", `SERVER_JVMFLAGS=-Djava.security.properties=${lookups}`],
    ExposedPorts: { [port]: {} },
    HostConfig: {
      // Mount individual files, because the images have other files in that directory.
      Binds: [
        `${join(home, "conf", "zoo.cfg")}:${confDir}/zoo.cfg:ro`,
        `${join(home, "conf", lookupSettings.fileName)}:${lookups}:ro`,
        `${join(home, "data")}:${dataDir}`,
        `${join(home, "datalog")}:${dataLogDir}`,
      ],
      PortBindings: { [port]: [{ HostIp: loopback, HostPort: String(clientPort) }] },
      NetworkMode: network,
      DnsOptions: dnsOptions,
    },
    NetworkingConfig: { EndpointsConfig: { [network]: { Aliases: [hostOf(id)] } } },
  };
}

/** @throws EnsembleError if Docker is unreachable or a container is missing */
export async function openDockerMembers({ id: ensembleId, members }: ClusterDescription): Promise<Backend> {
  const client = await getContainerRuntimeClient();
  const label = `${ensembleLabel}=${ensembleId}`;
  const found = await client.container.dockerode.listContainers({ all: true, filters: { label: [label] } });
  const opened = members.map(({ id }) => {
    const container = found.find(({ Labels }) => Labels[memberLabel] === String(id));
    if (container === undefined) throw new EnsembleError(`the container of member ${id} is gone`, { memberId: id });
    const ports = { client: dockerLayout.clientPort, secure: dockerLayout.securePort };
    return [id, new DockerMember(id, client.container.getById(container.Id), loopback, ports)] as const;
  });
  return {
    provider: "docker",
    members: new Map(opened),
    partition: () => Promise.reject(new UnsupportedError("a local cluster does not support partitions")),
    dispose: () => removeLabelled(client, label),
  };
}

/** Succeeds even if some containers were already removed. */
export async function removeDockerMembers({ id }: ClusterDescription): Promise<void> {
  await removeLabelled(await getContainerRuntimeClient(), `${ensembleLabel}=${id}`);
}
