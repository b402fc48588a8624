// oxlint-disable-next-line no-restricted-imports -- looks at text, opens nothing
import { isIPv6 } from "node:net";
import { describeValue, validatePath } from "../arguments/arguments.ts";
import type { ServerAddress } from "../driver/driver.ts";
import { InvalidArgumentError } from "../errors/client-errors.ts";

export interface ConnectString {
  /** Empty if a service names the servers. */
  readonly servers: readonly ServerAddress[];
  /** The name whose SRV records in DNS name the servers. */
  readonly service?: string | undefined;
  /** `""` for none. */
  readonly chroot: string;
}

/** ZooKeeper's client port. */
const defaultPort = 2181;

/**
 * Reads `host[:port],host[:port].../chroot`. An IPv6 address with a port needs brackets. Empty parts are ignored, as in Java's client. The same
 * chroot may follow every server; any other comma behind a slash is ambiguous and refused. `dns-srv://name/chroot` names a service, whose SRV records
 * name the servers, as in ZooKeeper 3.10.
 *
 * @throws InvalidArgumentError that names the offending part
 */
export function parseConnectString(text: string, op: "connect" | "setServers" = "connect"): ConnectString {
  if (typeof text !== "string" || text.trim() === "") throw noServer(text, op);
  const [scheme] = /^\s*[a-z][a-z\d+.-]*:\/\//i.exec(text) ?? [];
  if (scheme !== undefined) {
    if (serviceScheme.test(text)) return parseService(text.trim().replace(serviceScheme, ""), op);
    const message = `the connect string begins with ${describeValue(scheme.trim())}: write host1:2181,host2:2181/chroot without it`;
    throw new InvalidArgumentError(message, { op });
  }
  const parts = text.split(",").flatMap((part) => part.trim() || []);
  if (parts.length === 0) throw noServer(text, op);
  const path = pathOf(parts, op);
  return {
    servers: parts.map((part) => parseServer(part.replace(pathPart, ""), op)),
    chroot: path === "" ? "" : parseChroot(path, op),
  };
}

const serviceScheme = /^\s*dns-srv:\/\//i;

function parseService(text: string, op: string): ConnectString {
  const path = pathPart.exec(text)?.[0] ?? "";
  const service = text.replace(pathPart, "");
  if (!/^[^\s:,[\]@]+$/.test(service)) {
    const part = service.includes("@") ? hidden : describeValue(service);
    const message = `${part} in the connect string is not the one name of a service: write dns-srv://_zookeeper._tcp.example.com/chroot`;
    throw new InvalidArgumentError(message, { op });
  }
  return { servers: [], service, chroot: path === "" ? "" : parseChroot(path, op) };
}

const pathPart = /\/.*$/s;

/** The one path of all parts: it follows the last server, or each of them. */
function pathOf(parts: readonly string[], op: string): string {
  const paths = parts.map((part) => pathPart.exec(part)?.[0] ?? "");
  const last = paths.at(-1) as string;
  const before = new Set(paths.slice(0, -1));
  if (before.size === 0 || (before.size === 1 && (before.has("") || before.has(last)))) return last;
  const message = "the connect string has a comma behind a slash: write the chroot once, behind the last server";
  throw new InvalidArgumentError(message, { op });
}

function noServer(text: unknown, op: string): InvalidArgumentError {
  return new InvalidArgumentError(`connect string ${describeValue(text)} names no server`, { op });
}

function parseChroot(text: string, op: string): string {
  if (text === "/") return "";
  try {
    validatePath(text, op);
  } catch (error) {
    throw text.includes("@") ? new InvalidArgumentError(`the chroot ${hidden} is not a path`, { op }) : error;
  }
  return text;
}

/** The text before an @ may be a password typed by mistake. */
const hidden = "(with an @ in it)";

const form = /^(?:\[(?<bracketed>.*)\]|(?<name>[^\s:[\]@]+))(?::(?<port>\d+))?$/;

/** An address without brackets whose last group may be meant as a port. */
const portLike = /^(?<before>.+):(?<last>[1-9]\d*)$/;

function parseServer(text: string, op: string): ServerAddress {
  const { bracketed, name, port: portText } = form.exec(text)?.groups ?? {};
  const address = bracketed ?? text;
  const host = name ?? (isIPv6(address) ? address : undefined);
  const port = portText === undefined ? defaultPort : Number(portText);
  if (host === undefined) {
    const part = text.includes("@") ? hidden : describeValue(text);
    throw new InvalidArgumentError(`server ${part} in the connect string is not host[:port]`, { op });
  }
  const { before = "", last } = portLike.exec(text)?.groups ?? {};
  if (bracketed === undefined && name === undefined && isIPv6(before)) {
    const message = `server ${describeValue(text)} in the connect string can be meant in two ways: write [${before}]:${last} or [${text}]`;
    throw new InvalidArgumentError(message, { op });
  }
  if (port < 1 || port > 65_535) {
    throw new InvalidArgumentError(`port ${portText} of server ${describeValue(text)} is not within 1..65535`, {
      op,
    });
  }
  return { host, port };
}

export function formatServer({ host, port }: ServerAddress): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}
