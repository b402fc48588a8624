// oxlint-disable-next-line no-restricted-imports -- only parses addresses, opens no socket
import { isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import type { Client } from "@quorate/core";

const mapped = /^::ffff:(?=\d+\.)/i;
const loopback = /^(?:127\.|::1$)/;

/**
 * The default address to register: that of the interface that reaches the ensemble. If the driver does not report it,
 * this is the first non-loopback address, as in Curator. A tunnel, a proxy or a local server can make the result a
 * loopback address. That only logs a warning, because only the application knows where it listens.
 *
 * @param previous the last result, which stays unless the driver reports another address
 */
export function localAddress({ localAddress: towardsServer, logger }: Client, previous?: string): string {
  if (previous !== undefined && (towardsServer === undefined || towardsServer.replace(mapped, "") === previous)) {
    return previous;
  }
  const external = externalAddress();
  const address = towardsServer?.replace(mapped, "") ?? external ?? "127.0.0.1";
  if (loopback.test(address)) {
    const other = external === undefined ? "" : `, such as ${external}`;
    logger.warn(`registering ${address}, which other machines cannot reach: set the "address" option${other}`);
  }
  return address;
}

function externalAddress(): string | undefined {
  const external = Object.values(networkInterfaces())
    .flat()
    .filter((info) => info !== undefined && !info.internal);
  return (external.find((info) => info?.family === "IPv4") ?? external[0])?.address;
}

/** Matches `0.0.0.0` and `::`, which `server.address()` returns by default. */
const wildcard = /^(?:::ffff:)?0\.0\.0\.0$|^[0:]*::[0:]*$|^0+(?::0+){7}$/i;

/** Only warns, because callers with their own conventions, or a `uriSpec`, can give such an address a meaning. */
export function warnIfUnusable({ logger }: Client, name: string, address = ""): void {
  const bare = address.replace(/^\[(.*:.*)\]$/, "$1");
  const isHost = isIPv6(bare) || /^[\p{L}\p{M}\p{N}._-]+$/u.test(address);
  if (isHost && !wildcard.test(bare)) return;
  // A URL can have a password, or a token in its path or query.
  const shown = /[@?#]|[^:/]\/./.test(address) ? "an address (redacted)" : `the address ${JSON.stringify(address)}`;
  const advice = isHost
    ? 'which other machines cannot reach: omit the "address" option'
    : "which is not a host name or IP address: remove any scheme, port, quotes and spaces";
  logger.warn(`registering ${name} with ${shown}, ${advice}`);
}
