import { randomUUID } from "node:crypto";
import { getContainerRuntimeClient } from "testcontainers";
import { afterEach, describe, expect, test, vi } from "vitest";
import { memberLabel } from "../../packages/testing/src/ensemble/docker/backend.ts";
import { eventually } from "../support/eventually.ts";
import { provider, startEnsemble } from "../support/servers/ensembles.ts";
import { dockerLeftovers } from "../support/servers/leftovers.ts";

const labels = { "org.quorate.test": randomUUID() };
const label = `org.quorate.test=${labels["org.quorate.test"]}`;

async function inspectMember(id: number) {
  const { dockerode } = (await getContainerRuntimeClient()).container;
  const [found] = await dockerode.listContainers({ filters: { label: [label, `${memberLabel}=${id}`] } });
  return dockerode.getContainer(found?.Id ?? expect.fail(`member ${id} is not running`)).inspect();
}

async function peerAddressOf(id: number): Promise<string> {
  const networks = Object.entries((await inspectMember(id)).NetworkSettings.Networks);
  return networks.find(([name]) => name.startsWith("quorate-"))?.[1].IPAddress ?? expect.fail("no peer network");
}

afterEach(() => {
  vi.restoreAllMocks();
});

describe.skipIf(provider === "process")("the docker provider", () => {
  test("the majority elects a leader after a second partition, and after heal() changes a member's address", async () => {
    await using ensemble = await startEnsemble({ provider: "docker", labels });
    // Docker assigns the lowest free address, so `high` returns with the address of `low`.
    const order = (await peerAddressOf(1)).localeCompare(await peerAddressOf(2), "en", { numeric: true });
    const [low, high] = order < 0 ? [1, 2] : [2, 1];
    const address = await peerAddressOf(high);
    await ensemble.partition([3]);
    await ensemble.partition([high]);
    await ensemble.ready();
    // A member reports its former mode until the sync limit has passed.
    await eventually(async () => (await ensemble.status())[high - 1]?.mode === "unreachable");
    await ensemble.kill(low);
    await ensemble.heal();
    expect(await peerAddressOf(high)).not.toBe(address);
    await ensemble.ready();
    expect([high, 3]).toContain((await ensemble.leader())?.id);
  });

  test("start() limits DNS lookups, and keeps cut connections for the sync limit", async () => {
    await using _ensemble = await startEnsemble({ provider: "docker", nodes: 1, syncLimit: 120, labels });
    expect((await inspectMember(1)).HostConfig).toMatchObject({
      DnsOptions: ["timeout:1", "attempts:1"],
      // 102 s, for a sync limit of 60 s.
      Sysctls: { "net.ipv4.tcp_retries2": "8" },
    });
  });

  test("start() succeeds if the daemon rejects the kernel setting", async () => {
    const { container } = await getContainerRuntimeClient();
    const create = container.create.bind(container);
    vi.spyOn(container, "create").mockImplementation((options) =>
      // The daemon then fails as it does on a kernel without the setting.
      create(JSON.parse(JSON.stringify(options).replace("tcp_retries2", "tcp_retries2_missing"))),
    );
    await using ensemble = await startEnsemble({ provider: "docker", nodes: 1, labels });
    expect((await inspectMember(1)).HostConfig.Sysctls ?? {}).toEqual({});
    await ensemble.close();
    expect(await dockerLeftovers(label)).toEqual([]);
  });
});
