import { allCapabilities } from "../driver/capabilities.ts";
import type { Driver } from "../driver/driver.ts";
import { bindToHost } from "../time/simulation-scope.ts";
import type { Transport } from "../transport/transport.ts";
import type { WireContext } from "./attempt.ts";
import { CachingResolver } from "./caching-resolver.ts";
import { knownServers } from "./known-servers.ts";
import type { ConnectionFactory } from "./session-connection.ts";
import { WireSession } from "./wire-session.ts";

/**
 * Creates the part of a driver that keeps a session connected. It picks the next server, resolves host names on every
 * attempt, times out attempts, backs off between rounds, and sends the credentials on every connection. The driver
 * supplies `connect`, which creates the connections.
 */
export function sessionOpener(parts: {
  readonly transport: Transport;
  readonly connect: ConnectionFactory;
  /** The driver's capabilities. Default: all. */
  readonly capabilities?: Driver["capabilities"] | undefined;
}): Driver["open"] {
  const { transport, capabilities = allCapabilities } = parts;
  const servers = knownServers(transport);
  const context: WireContext = {
    ...parts,
    resolver: new CachingResolver(transport),
    serverAt: (address, port) => servers.at(address, port, capabilities),
  };
  // A session's connections belong to the simulated process that opened it.
  return (options, events) => new WireSession({ ...context, connect: bindToHost(parts.connect) }, options, events);
}
