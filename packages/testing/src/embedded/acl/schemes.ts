import { createHash } from "node:crypto";

/** The rules that an authentication scheme has for its ids. */
export interface Scheme {
  /** Whether an ACL can hold this id. */
  isValid(id: string): boolean;
  /** Whether an ACL's `id` covers a client that is authenticated as `identity`. */
  matches(identity: string, id: string): boolean;
  /** Whether the identity counts as authenticated, so that an `auth` entry expands to it. An IP address does not. */
  readonly isAuthenticated: boolean;
  /** The name that `whoAmI` shows for an identity. */
  userName(identity: string): string;
}

const digest: Scheme = {
  // Matches Java's `split(":")`, which drops a trailing empty part, so an empty password is invalid.
  isValid: (id) => /^[^:]*:[^:]+:*$/.test(id),
  matches: (identity, id) => identity === id,
  isAuthenticated: true,
  userName: (identity) => identity.split(":")[0] ?? "",
};

const ip: Scheme = {
  isValid: isAddressPattern,
  matches: addressMatches,
  isAuthenticated: false,
  userName: (identity) => identity,
};

const sasl: Scheme = {
  /** A Kerberos name, or one without an `@`. */
  isValid: (id) => !id.includes("@") || /^[^/@]*(?:\/[^/@]*)?@[^/@]*$/.test(id),
  matches: (identity, id) => identity === "super" || identity === id,
  isAuthenticated: true,
  userName: (identity) => identity,
};

/** The schemes by name. `world` and `auth` are missing, because a client cannot authenticate with them. */
export function schemes({ withSasl }: { readonly withSasl: boolean }): ReadonlyMap<string, Scheme> {
  const known = new Map([
    ["digest", digest],
    ["ip", ip],
  ]);
  return withSasl ? known.set("sasl", sasl) : known;
}

/**
 * Converts `user:password` to `user:base64(hash(user:password))`
 * (org.apache.zookeeper.server.auth.DigestAuthenticationProvider).
 *
 * @param algorithm the Java name, such as `SHA-256`
 */
export function digestOf(credential: string, algorithm: string = "SHA1"): string {
  const user = credential.split(":")[0] ?? "";
  const hash = createHash(algorithm.toLowerCase().replace(/^sha-/, "sha").replace("/", "-"));
  return `${user}:${hash.update(credential, "utf8").digest("base64")}`;
}

/** Parses an IPv4 address; undefined for anything else. ZooKeeper 3.8 does not support IPv6 in ACLs. */
function addressBytes(text: string): number[] | undefined {
  const parts = text.split(".");
  if (parts.length !== 4) return undefined;
  const bytes = parts.map((part) => (/^[+-]?\d+$/.test(part) ? Number(part) : Number.NaN));
  return bytes.every((byte) => byte >= 0 && byte <= 255) ? bytes : undefined;
}

interface Pattern {
  readonly address: number;
  readonly bits: number;
}

function asNumber(bytes: readonly number[]): number {
  return bytes.reduce((sum, byte) => sum * 256 + byte, 0);
}

function parse(pattern: string): Pattern | undefined {
  const slash = pattern.indexOf("/");
  const bytes = addressBytes(slash < 0 ? pattern : pattern.slice(0, slash));
  const suffix = slash < 0 ? "32" : pattern.slice(slash + 1);
  const bits = /^[+-]?\d+$/.test(suffix) ? Number(suffix) : Number.NaN;
  return bytes === undefined || !(bits >= 0 && bits <= 32) ? undefined : { address: asNumber(bytes), bits };
}

/** Whether the string is `a.b.c.d` or `a.b.c.d/bits`. */
export function isAddressPattern(text: string): boolean {
  return parse(text) !== undefined;
}

/** Whether an address is within a pattern. */
export function addressMatches(address: string, text: string): boolean {
  const pattern = parse(text);
  const bytes = addressBytes(address);
  if (pattern === undefined || bytes === undefined) return false;
  const size = 2 ** (32 - pattern.bits);
  return Math.floor(asNumber(bytes) / size) === Math.floor(pattern.address / size);
}
