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
    await server.close();
  });
  const open = async (more: ConnectOptions = {}): Promise<Client> => {
    const driver = wireDriver({ transport: server.transport });
    const client = await connect(server.connectString, { driver, logger, ...more });
    clients.push(client);
    return client;
  };
  return { server, open, warnings };
}
