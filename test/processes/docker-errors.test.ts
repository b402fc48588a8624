import { expect, test, vi } from "vitest";
import { ZooKeeperEnsemble } from "../../packages/testing/src/ensemble/ensemble.ts";

// These mocks need a project that isolates its files: they have no effect on modules that are already loaded.
const docker = vi.hoisted(() => ({ getContainerRuntimeClient: vi.fn(), getReaper: vi.fn() }));
vi.mock("testcontainers", () => docker);
vi.mock("../../packages/testing/src/ensemble/docker/networks.ts", () => ({}));
vi.mock("../../packages/testing/src/ensemble/docker/image.ts", () => ({
  pullIfMissing: vi.fn(),
  resolveImage: vi.fn(),
}));

test("start() names DOCKER_HOST if Testcontainers finds no daemon", async () => {
  docker.getContainerRuntimeClient.mockRejectedValue(new Error("no working container runtime"));
  await expect(ZooKeeperEnsemble.start({ provider: "docker" })).rejects.toThrow(/DOCKER_HOST.*docker context ls/);
});

test("start() names the reaper's settings if Docker cannot run the reaper", async () => {
  const cause = new Error("cannot mount");
  docker.getContainerRuntimeClient.mockResolvedValue({});
  docker.getReaper.mockRejectedValue(cause);
  await expect(ZooKeeperEnsemble.start({ provider: "docker" })).rejects.toMatchObject({
    code: "ENSEMBLE",
    message: expect.stringMatching(/reaper \(cannot mount\).*SOCKET_OVERRIDE.*RYUK_DISABLED/),
    cause,
  });
});
