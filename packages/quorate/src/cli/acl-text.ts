import { type Acl, creatorAcl, openAcl, readAcl } from "@quorate/core";
import { permissionLetters, permissionText } from "@quorate/inspector/parts";
import { UsageError } from "./exit-status.ts";
import { safeLine } from "./safe-text.ts";

const named: Readonly<Record<string, readonly Acl[]>> = { open: openAcl, read: readAcl, creator: creatorAcl };

/** Writes `scheme:id:perms`, as ZooKeeper's own command line does. */
export function aclText({ perms, id }: Acl): string {
  return `${id.scheme}:${id.id}:${permissionText(perms)}`;
}

/**
 * Reads an ACL that somebody typed: `open`, `read`, `creator`, or a list such as `world:anyone:r, digest:user:hash:cdrwa`.
 *
 * @throws UsageError
 */
export function parseAcl(text: string): readonly Acl[] {
  const list = text.trim();
  // An id may hold commas, as the names in certificates do; a new entry begins with its scheme.
  return named[list] ?? list.split(/\s*,\s*(?=[a-z\d]+:)/).map(parseTypedEntry);
}

/** @throws UsageError */
export function parseAclEntry(text: string): Acl {
  const [, scheme = "", id = "", perms = ""] = /^([^:]+):(.*):([cdrwa]+)$/.exec(text) ?? [];
  if (scheme === "")
    throw new UsageError(`acl entry ${JSON.stringify(text)} is not scheme:id:perms, perms out of cdrwa`);
  const bits = permissionLetters.filter(([letter]) => perms.includes(letter)).reduce((sum, [, bit]) => sum | bit, 0);
  return { perms: bits, id: { scheme, id } };
}

/** Servers accept a password in place of its hash, and then let nobody in. So this refuses it. */
function parseTypedEntry(text: string): Acl {
  const [, user, rest = ""] = /^digest:([^:]*):?(.*)$/s.exec(text) ?? [];
  if (user === undefined) return parseAclEntry(text);
  const [, hash = "", perms] = /^(.*):([cdrwa]+)$/s.exec(rest) ?? [];
  // The message leaves out the rest, which may be a password.
  if (perms === undefined || !isHash(hash)) throw new UsageError(noHash(user));
  return parseAclEntry(text);
}

/** Lengths of SHA-1, which is the servers' default, and of the other hashes that they can use. */
const hashLengths = new Set([20, 28, 32, 48, 64]);

function isHash(text: string): boolean {
  const bytes = Buffer.from(text, "base64");
  return hashLengths.has(bytes.length) && bytes.toString("base64") === text;
}

function noHash(user: string): string {
  const safeUser = safeLine(user);
  return (
    `the acl entry digest:${safeUser}:... is not digest:user:hash:perms with the hash of user:password in base64. ` +
    `Get the hash by: printf %s '${safeUser}:PASSWORD' | openssl dgst -sha1 -binary | base64; ` +
    "or give creator in place of the list, for the identities in --auth-file"
  );
}
