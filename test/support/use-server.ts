import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Client, connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, afterEach, beforeAll, beforeEach } from "vitest";

export interface ServerScene {
  readonly server: EmbeddedServer;
  /** The options that connect the command to the server. */
  readonly options: { readonly connect: string };
  /** An empty temporary directory. */
  readonly directory: string;
}

export interface ClientScene extends ServerScene {
  readonly client: Client;
}

export interface SceneOptions {
  /** Whether the tests of a file share one scene, which is the default, or each test gets its own. */
  readonly scope?: "file" | "test";
}

/** Registers a resource for disposal, in reverse order, when its scene ends. */
type Use = <Resource extends AsyncDisposable>(resource: Resource) => Resource;

type Arrange<Scene> = (scene: Scene, use: Use) => void | Promise<void>;

/** Provides an embedded server and a temporary directory to the tests of a file. */
export function useServer(arrange: Arrange<ServerScene>, { scope = "file" }: SceneOptions = {}): void {
  const [before, after] = scope === "file" ? [beforeAll, afterAll] : [beforeEach, afterEach];
  const resources: AsyncDisposable[] = [];
  const use: Use = (resource) => {
    resources.unshift(resource);
    return resource;
  };
  before(async () => {
    const directory = await mkdtemp(join(tmpdir(), "quorate-test-"));
    use({ [Symbol.asyncDispose]: () => rm(directory, { recursive: true, force: true }) });
    const server = use(await EmbeddedServer.start());
    await arrange({ server, options: { connect: server.connectString }, directory }, use);
  });
  after(async () => {
    for (const resource of resources.splice(0)) await resource[Symbol.asyncDispose]();
  });
}

/** Like `useServer()`, with a connected client. */
export function useClient(arrange: Arrange<ClientScene>, options?: SceneOptions): void {
  useServer(async (scene, use) => {
    await arrange({ ...scene, client: use(await connect(scene.server.connectString)) }, use);
  }, options);
}
