import { createServer, type Server } from "node:net";
import { ZooKeeperEnsemble } from "@quorate/testing";
import { getContainerRuntimeClient } from "testcontainers";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { type RefusingPort, refusingPort } from "../support/network/refusing-port.ts";
import { provider } from "../support/servers/ensembles.ts";
import { providersHere } from "../support/servers/providers.ts";

const isJavaHere = (await providersHere()).includes("process");
const warnings: string[] = [];

beforeEach(() => {
  vi.spyOn(process, "emitWarning").mockImplementation((warning) => void warnings.push(String(warning)));
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  warnings.length = 0;
});

let unreachable: RefusingPort;
/** An image on a registry that refuses connections. */
let image: string;

beforeAll(async () => {
  unreachable = await refusingPort();
  image = `${unreachable.connectString}/zookeeper:1`;
});

afterAll(() => unreachable[Symbol.asyncDispose]());

describe.skipIf(provider === "process")("when Docker is reachable but cannot pull the image", () => {
  test.skipIf(!isJavaHere)("start() falls back to processes and emits a warning", async () => {
    await using ensemble = await ZooKeeperEnsemble.start({ nodes: 1, image });
    expect(ensemble.provider).toBe("process");
    expect(warnings).toEqual([
      expect.stringMatching(/^Docker cannot pull the image 127.*connection refused.*: using Java processes instead$/),
    ]);
  });

  test("start() does not fall back from an explicit provider", async () => {
    const starting = ZooKeeperEnsemble.start({ nodes: 1, image, provider: "docker" });
    await expect(starting).rejects.toMatchObject({ code: "ENSEMBLE" });
    await expect(starting).rejects.toThrow(`docker pull ${image}`);
  });

  test("without Java, the error names both causes and what to install", async () => {
    vi.stubEnv("JAVA_HOME", "/nonexistent");
    const starting = ZooKeeperEnsemble.start({ nodes: 1, image });
    await expect(starting).rejects.toThrow(
      /Docker cannot pull the image .*docker pull .*cannot find Java .*apt-get install default-jre/,
    );
  });

  test("start() times out on an unresponsive registry before Docker does", async () => {
    await using registry = await silentServer();
    const { port } = registry.server.address() as { readonly port: number };
    // A remote daemon cannot reach this machine's loopback, so the registry query goes directly to the silent server.
    const { modem } = (await getContainerRuntimeClient()).container.dockerode;
    const target = { protocol: "http", host: "127.0.0.1", port, socketPath: undefined };
    const redirected: typeof modem = Object.assign(Object.create(modem), target);
    const [dialDaemon, dialRegistry] = [modem.dial.bind(modem), modem.dial.bind(redirected)];
    vi.spyOn(modem, "dial").mockImplementation((request, callback) =>
      (request.path.startsWith("/distribution/") ? dialRegistry : dialDaemon)(request, callback),
    );
    const starting = ZooKeeperEnsemble.start({ nodes: 1, image, provider: "docker" });
    await expect(starting).rejects.toThrow("the registry did not respond within 10 s");
  });
});

async function silentServer(): Promise<AsyncDisposable & { readonly server: Server }> {
  const server = createServer((socket) => void socket.on("error", () => {}).resume());
  await new Promise<void>((resolve) => void server.listen(0, "127.0.0.1", resolve));
  return {
    server,
    async [Symbol.asyncDispose]() {
      server.close();
    },
  };
}
