import { type Client, type ConnectOptions, connect, wireDriver } from "@quorate/core";
import { EmbeddedServer, type EmbeddedServerOptions } from "@quorate/testing";
import { onTestFinished } from "vitest";

export interface OwnServer {
  readonly server: EmbeddedServer;
  /** Opens a client, which is closed when the test ends. */
  readonly open: (options?: ConnectOptions) => Promise<Client>;
  /** The messages that the clients logged as warnings. */
  readonly warnings: readonly string[];
}

/** An embedded server for one test. */
export async function ownServer(options: EmbeddedServerOptions = {}): Promise<OwnServer> {
  const server = await EmbeddedServer.start({ listen: false, ...options });
  const clients: Client[] = [];
  const warnings: string[] = [];
  const logger = { debug() {}, info() {}, error() {}, warn: (message: string) => void warnings.push(message) };
  onTestFinished(async () => {
    await Promise.all(clients.map((client) => client.close()));
    await server.stop();
  });
  const open = async (more: ConnectOptions = {}): Promise<Client> => {
    const driver = wireDriver({ transport: server.transport });
    const client = await connect(server.connectString, { driver, logger, ...more });
    clients.push(client);
    return client;
  };
  return { server, open, warnings };
}

/** Puts an item as formats 1 and 2 did, under a name that can repeat. */
export async function putLegacy(client: Client, directory: string, data: string | Uint8Array): Promise<string> {
  const { path } = await client.create(`${directory}/q0-`, data, {
    mode: "persistent-sequential",
    parents: "container",
  });
  return path.slice(directory.length + 1);
}

/** Copies the items of a queue as `quorate export` and `import` do: the names stay, and the counter restarts. */
export async function exported(client: Client, queue: string): Promise<(to: string) => Promise<void>> {
  const names = await client.children(`${queue}/items`);
  const znodes = await Promise.all(names.map((name) => client.get(`${queue}/items/${name}`)));
  return async (to) => {
    for (const [at, name] of names.entries()) {
      await client.create(`${to}/items/${name}`, znodes[at]?.data, { parents: "container" });
    }
  };
}
