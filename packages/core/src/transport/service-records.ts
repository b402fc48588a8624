// Import the module as a whole, because `dns.setServers()` in the application replaces its functions.
import dns from "node:dns/promises";
import type { ServerAddress } from "../driver/driver.ts";
import { ConnectError } from "../errors/client-errors.ts";
import { namesToQuery } from "./search-domains.ts";

/** The host syntax of a connect string. DNS responses are untrusted input. */
const hostForm = /^[^\s:[\]@/,]+$/;

/** After these errors the system's resolver continues with the next search domain. */
const nextDomainCodes = new Set(["ENOTFOUND", "ENODATA", "ESERVFAIL", "EBADNAME"]);

/**
 * Returns the servers in the SRV records of a service name, in no particular order. Like the Java client, this ignores
 * priorities and weights, so clients spread over all servers. The search domains of `/etc/resolv.conf` apply unless
 * the name ends with a dot.
 *
 * @throws ConnectError if the lookup fails or finds no servers
 * @internal
 */
export async function serversOfService(name: string): Promise<readonly ServerAddress[]> {
  return (await findService(name)).servers;
}

/**
 * Returns the first of the full names that has SRV records, and its servers.
 *
 * @param knownName the full name from an earlier call, which is then the only one to query
 * @throws ConnectError
 */
export async function findService(
  name: string,
  knownName?: string,
): Promise<{ readonly fullName: string; readonly servers: readonly ServerAddress[] }> {
  const queried: string[] = [];
  let cause: NodeJS.ErrnoException | undefined;
  let isSearching = true;
  for (const fullName of knownName === undefined ? await namesToQuery(name) : [knownName]) {
    if (!isSearching && fullName !== name) continue;
    queried.push(fullName);
    const records = await dns.resolveSrv(fullName).catch((error: NodeJS.ErrnoException) => {
      if (isSearching) cause = error;
      isSearching &&= nextDomainCodes.has(error.code ?? "");
      return [];
    });
    if (records.length === 0) continue;
    const servers = records
      .filter(({ name: host, port }) => hostForm.test(host) && port > 0)
      .map(({ name: host, port }) => ({ host, port }));
    if (servers.length === 0) throw noServer(`the SRV records of ${fullName} contain no usable server`);
    return { fullName, servers };
  }
  if (cause === undefined) throw noServer(`the SRV records of ${name} contain no usable server`);
  const names = queried.length > 1 ? `; queried ${queried.join(", ")}` : "";
  throw noServer(`cannot look up the SRV records of ${name}: ${cause.message}${names}`, cause);
}

function noServer(message: string, cause?: Error): ConnectError {
  return new ConnectError(message, { op: "connect", attempts: [], cause });
}
