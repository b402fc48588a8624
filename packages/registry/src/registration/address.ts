// oxlint-disable-next-line no-restricted-imports -- only parses addresses, opens no socket
import { isIPv4, isIPv6 } from "node:net";
import { hostname, networkInterfaces } from "node:os";
import { type Client, InvalidArgumentError } from "@quorate/core";
import { invalidArgument } from "@quorate/core/internal";
import type { ErrorContext } from "@quorate/core/recipe";

const mapped = /^::ffff:(?=\d+\.)/i;
const loopback = /^(?:(?:::ffff:)?127(?:\.\d+){1,3}|[0:]*:0*1|(?:.+\.)?localhost\.?)$/i;
/** Matches `0.0.0.0` and `::`, which `server.address()` returns by default, in each of their spellings. */
const wildcard = /^(?:0+(?:\.0+){0,3}|0*:[0:.]*|[0:]*:ffff:(?:0+:0+|0\.0\.0\.0))(?:%.*)?$/i;
const label = /^(?!-+$)[\p{L}\p{M}\p{N}_-]+$/u;
const numeric = /^(?:\d+|0x[\da-f]*)$/i;

/**
 * The default address to register: that of the interface that reaches the ensemble. If the driver does not report it,
 * this is the first non-loopback address, as in Curator. If all servers are local, a loopback address only logs a
 * warning, because the callers may be local too.
 *
 * @param previous the last result, which stays unless the driver reports another address that is not loopback
 * @throws InvalidArgumentError if the first result would be loopback although a server is on another host
 */
export function localAddress(client: Client, previous?: string): string {
  const towardsServer = client.localAddress?.replace(mapped, "");
  if (towardsServer !== undefined && !loopback.test(towardsServer)) return towardsServer;
  if (previous !== undefined) return previous;
  const external = externalAddress();
  const address = towardsServer ?? external ?? "127.0.0.1";
  if (!loopback.test(address)) return address;
  const other = external === undefined ? "" : `, such as ${external}`;
  const problem = `${address}, which other machines cannot reach: set the "address" option${other}`;
  if (!client.servers.every(isLocalServer)) {
    const message = `the ensemble has a server on another host, but the default address is ${problem}`;
    throw new InvalidArgumentError(message, { op: "register" });
  }
  client.logger.warn(`registering ${problem}`);
  return address;
}

/** A connection to a wildcard address or to the own host name also stays on this machine. */
function isLocalServer(hostAndPort: string): boolean {
  const host = withoutBrackets(hostAndPort.replace(/:\d+$/, ""));
  return loopback.test(host) || wildcard.test(host) || host.toLowerCase() === hostname().toLowerCase();
}

function externalAddress(): string | undefined {
  const external = Object.values(networkInterfaces())
    .flat()
    .filter((info) => info !== undefined && !info.internal);
  return (external.find((info) => info?.family === "IPv4") ?? external[0])?.address;
}

/** @throws InvalidArgumentError unless `address` is a host name or an IP address, and not a wildcard */
export function checkAddress(address: unknown, context: ErrorContext): void {
  if (typeof address !== "string" || address === "") {
    throw invalidArgument("address", "a host name or IP address", address, context);
  }
  const bare = withoutBrackets(address);
  const isHost = isIPv6(bare) || isIPv4(address) || isIntegerIPv4(address) || isHostName(address);
  const isWildcard = wildcard.test(bare);
  if (isHost && !isWildcard) return;
  // A URL can have a password, or a token in its path or query.
  const shown = /[@?#]|[^:/]\/./.test(address) ? "a string (redacted)" : JSON.stringify(address);
  const message = isWildcard
    ? `address must not be a wildcard, which other machines cannot reach, got ${shown}: omit the "address" option`
    : `address must be a host name or IP address, got ${shown}: remove any scheme, port, quotes and spaces`;
  throw new InvalidArgumentError(message, context);
}

/** URL parsers and Java read 2130706433 as 127.0.0.1. A smaller number, such as a port, is not a reachable address. */
function isIntegerIPv4(address: string): boolean {
  return /^[1-9]\d{7,9}$/.test(address) && Number(address) >= 2 ** 24 && Number(address) < 2 ** 32;
}

/** A URL parser reads a name whose last label is a number as an IPv4 address. */
function isHostName(address: string): boolean {
  // A container's host name is twelve hexadecimal digits, and may have no letter.
  if (/^\d{12}$/.test(address)) return true;
  const labels = address.replace(/\.$/, "").split(".");
  return labels.every((each) => label.test(each)) && !numeric.test(labels.at(-1) ?? "");
}

function withoutBrackets(host: string): string {
  return host.replace(/^\[(.*:.*)\]$/, "$1");
}
