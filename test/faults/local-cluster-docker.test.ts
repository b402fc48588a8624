import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LocalCluster } from "@quorate/testing";
import { getContainerRuntimeClient } from "testcontainers";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { refusingPort } from "../support/network/refusing-port.ts";
import { provider } from "../support/servers/ensembles.ts";

const image = process.env["ZK_IMAGE"] ?? "zookeeper:3.9";

/** Starts a cluster of one member, and returns its container's configuration when it serves requests. */
async function startMember(options: { readonly image: string; readonly firstPort: number }) {
  const directory = await mkdtemp(join(tmpdir(), "quorate-local-cluster-"));
  onTestFinished(async () => {
    await LocalCluster.remove(directory);
    await rm(directory, { recursive: true, force: true });
  });
  const labels = { "org.quorate.test": directory };
  const cluster = await LocalCluster.create(directory, { provider: "docker", nodes: 1, labels, ...options });
  await cluster.start(1);
  await cluster.ready();
  const { dockerode } = (await getContainerRuntimeClient()).container;
  const [container] = await dockerode.listContainers({ filters: { label: [`org.quorate.test=${directory}`] } });
  const { Config, HostConfig } = await dockerode.getContainer(container?.Id ?? "").inspect();
  expect(HostConfig.DnsOptions).toEqual(["timeout:1", "attempts:1"]);
  return Config;
}

describe.skipIf(provider === "process")("LocalCluster in Docker", () => {
  test("runs the prefixed image if TESTCONTAINERS_HUB_IMAGE_NAME_PREFIX is set", async () => {
    await using registry = await refusingPort();
    const { dockerode } = (await getContainerRuntimeClient()).container;
    const repo = `${registry.connectString}/mirror/only-prefixed`;
    await dockerode.getImage(image).tag({ repo, tag: "1" });
    vi.stubEnv("TESTCONTAINERS_HUB_IMAGE_NAME_PREFIX", `${registry.connectString}/mirror/`);
    onTestFinished(async () => {
      vi.unstubAllEnvs();
      await dockerode.getImage(`${repo}:1`).remove();
    });
    expect((await startMember({ image: "only-prefixed:1", firstPort: 31_500 })).Image).toBe(`${repo}:1`);
  });

  test.for([
    ["Docker", { ["SecurityOptions"]: ["name=rootless"] }],
    ["Podman 4.3", { ["SecurityOptions"]: ["name=seccomp,profile=default"], ["Rootless"]: true }],
  ] as const)(
    "runs the server as the container's root if %s reports that it is rootless",
    async ([, report], { skip }) => {
      skip(
        process.platform === "linux" && process.getuid?.() !== 0,
        "needs root to delete the files of a container's root",
      );
      const { dockerode } = (await getContainerRuntimeClient()).container;
      const info = vi.spyOn(dockerode, "info").mockResolvedValue(report);
      onTestFinished(() => info.mockRestore());
      const config = await startMember({ image, firstPort: 31_510 });
      expect([config.User, config.Entrypoint]).toEqual(["0:0", ["zkServer.sh"]]);
    },
  );
});
