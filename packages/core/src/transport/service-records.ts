// Import the module as a whole, because `dns.setServers()` in the application replaces its functions.
import dns from "node:dns/promises";
import type { ServerAddress } from "../driver/driver.ts";
import { ConnectError } from "../errors/client-errors.ts";

/** The host syntax of a connect string. DNS responses are untrusted input. */
const hostForm = /^[^\s:[\]@/,]+$/;

/**
 * Returns the servers in the SRV records of a service name, in no particular order. Like the Java client, this ignores
 * priorities and weights, so clients spread over all servers.
 *
 * @throws ConnectError if the lookup fails or finds no servers
 */
export async function serversOfService(name: string): Promise<readonly ServerAddress[]> {
  const records = await dns.resolveSrv(name).catch((cause: Error) => {
    throw noServer(`cannot look up the SRV records of ${name}: ${cause.message}`, cause);
  });
  const servers = records
    .filter(({ name: host, port }) => hostForm.test(host) && port > 0)
    .map(({ name: host, port }) => ({ host, port }));
  if (servers.length === 0) throw noServer(`the SRV records of ${name} contain no usable server`);
  return servers;
}

function noServer(message: string, cause?: Error): ConnectError {
  return new ConnectError(message, { op: "connect", attempts: [], cause });
}
