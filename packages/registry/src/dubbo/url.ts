import { nodeName } from "@quorate/core/internal";
import { withHiddenPath } from "../discovery/secret-names.ts";
import { InvalidEntryError } from "../errors.ts";

/** The parameters of a Dubbo URL. */
export type Parameters = Readonly<Record<string, string>>;

export interface DubboUrl {
  readonly protocol: string;
  /** Without the brackets of an IPv6 address. */
  readonly host: string;
  readonly port: number | undefined;
  /** Without the leading slash. */
  readonly path: string;
  readonly parameters: Parameters;
}

/** Limits the length of a znode's name. Java's longest names have a few thousand characters. */
export const maxNameLength = 65_536;

const urlPattern = /^([a-z][a-z\d+.-]*):\/\/([^/?]*)\/?([^?]*)(?:\?(.*))?$/is;
/** Java writes an IPv6 address without brackets, and always with a port. */
const authorityPattern = /^(?:\[([^\]]+)\]|([^:]+))(?::(\d{1,5}))?$|^(.+):(\d{1,5})$/;

/** Whether this is a host name or an IP address, and cannot add anything else to a URL. */
export function isHost(text: string): boolean {
  return text.length <= 253 && /^(?:[\w.-]+|[\da-f.]*:[\da-f.]*:[\da-f:.]*(?:%[\w.-]+)?)$/i.test(text);
}

/**
 * Decodes the name of a znode. Java form-encodes the whole URL once, and does not escape the parameters inside it.
 *
 * @throws InvalidEntryError
 */
export function decodeUrl(znodePath: string): DubboUrl {
  const name = nodeName(znodePath);
  if (name.length > maxNameLength) throw invalidEntry(znodePath, `its name exceeds ${maxNameLength} characters`);
  let text: string;
  try {
    text = decodeURIComponent(name.replaceAll("+", " "));
  } catch {
    throw invalidEntry(znodePath, "its name is not percent-encoded UTF-8");
  }
  const [, protocol, authority = "", path = "", query = ""] = urlPattern.exec(text) ?? [];
  if (protocol === undefined) throw invalidEntry(znodePath, "its name is not a URL");
  const match = authorityPattern.exec(authority.slice(authority.lastIndexOf("@") + 1));
  const host = match?.[1] ?? match?.[2] ?? match?.[4] ?? "";
  const port = Number(match?.[3] ?? match?.[5] ?? 0);
  if (!isHost(host) || port > 65_535) throw invalidEntry(znodePath, "its URL has no valid host and port");
  const pairs = query.split("&").filter((pair) => pair !== "");
  return { protocol, host, port: port || undefined, path, parameters: Object.fromEntries(pairs.map(splitPair)) };
}

/** As in Java, a key without `=` is its own value. */
function splitPair(pair: string): [string, string] {
  const at = pair.indexOf("=");
  return at === -1 ? [pair, pair] : [pair.slice(0, at), pair.slice(at + 1)];
}

/** The error's `path` has the znode's name. The message does not, because a URL may contain a token or a password. */
export function invalidEntry(path: string, reason: string): InvalidEntryError {
  const directory = path.slice(0, path.lastIndexOf("/"));
  const message = `a znode in ${directory} is not a valid Dubbo entry: ${reason}`;
  return withHiddenPath(new InvalidEntryError(message, { op: "discover", path }));
}
