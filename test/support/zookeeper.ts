import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Client, ConnectOptions } from "@quorate/core";
import { type EmbeddedServer, type EmbeddedServerOptions, TestZooKeeper } from "@quorate/testing";
import { afterAll, beforeAll, onTestFinished } from "vitest";
import { testLogger } from "./logger.ts";

/**
 * An embedded server and the resources of its tests. The teardown disposes of the resources in reverse order, and then
 * throws LeakError if the server still has a session, a watch or an ephemeral znode.
 */
export interface ZooKeeperFixture {
  readonly server: EmbeddedServer;
  /** Connects a client, which the teardown closes. */
  readonly open: (options?: ConnectOptions) => Promise<Client>;
  /** The warnings of the clients that were opened without a `logger`. */
  readonly warnings: readonly string[];
  /** Creates an empty directory, which the teardown deletes. */
  readonly temporaryDirectory: () => Promise<string>;
  /** Registers a resource for the teardown. */
  readonly use: <Resource extends AsyncDisposable>(resource: Resource) => Resource;
}

interface FixtureOptions extends EmbeddedServerOptions {
  /** False for tests that kill a process or interrupt a connection, which can leave a session open. Default true. */
  readonly checkLeaks?: boolean;
}

/** The fixture for one test: call it there or in `beforeEach`. The server has a port only with `listen: true`. */
export function zookeeperForTest(options: FixtureOptions = {}): Promise<ZooKeeperFixture> {
  const resources: AsyncDisposable[] = [];
  onTestFinished(() => disposeAll(resources));
  return start(resources, { listen: false, ...options });
}

/** The fixture for all tests of a file: `arrange` receives it in `beforeAll`. The server has a port. */
export function zookeeperForFile(
  arrange: (zookeeper: ZooKeeperFixture) => void | Promise<void>,
  options: FixtureOptions = {},
): void {
  const resources: AsyncDisposable[] = [];
  beforeAll(async () => arrange(await start(resources, options)));
  afterAll(() => disposeAll(resources));
}

async function start(
  resources: AsyncDisposable[],
  { checkLeaks = true, ...options }: FixtureOptions,
): Promise<ZooKeeperFixture> {
  const use: ZooKeeperFixture["use"] = (resource) => {
    resources.push(resource);
    return resource;
  };
  const defer = (dispose: () => Promise<void>): void => void use({ [Symbol.asyncDispose]: dispose });
  const zookeeper = use(await TestZooKeeper.open(options));
  if (checkLeaks) {
    const check = await zookeeper.checkLeaks();
    defer(() => check.verify());
  }
  const warnings: string[] = [];
  const logger = testLogger({ warn: (message) => void warnings.push(message) });
  return {
    server: zookeeper.server as EmbeddedServer,
    warnings,
    use,
    async open(more) {
      const client = await zookeeper.connect({ logger, ...more });
      defer(() => client.close());
      return client;
    },
    async temporaryDirectory() {
      const directory = await mkdtemp(join(tmpdir(), "quorate-test-"));
      defer(() => rm(directory, { recursive: true, force: true }));
      return directory;
    },
  };
}

/** Disposes in reverse order, and continues after a failure. */
async function disposeAll([first, ...later]: readonly AsyncDisposable[]): Promise<void> {
  await using _first = first;
  if (later.length > 0) await disposeAll(later);
}
