import { createHash, type Hash } from "node:crypto";
import { type Acl, Permission } from "@quorate/protocol";
import { checkOptions, defineOptions, type OptionNames } from "../arguments/arguments.ts";
import { InvalidArgumentError } from "../errors/client-errors.ts";

const anyone = { scheme: "world", id: "anyone" } as const;

/** Anyone may do anything. */
export const openAcl: readonly Acl[] = [{ perms: Permission.all, id: anyone }];

/** Anyone may read. */
export const readAcl: readonly Acl[] = [{ perms: Permission.read, id: anyone }];

/** Only the znode's creator may do anything, under each identity that it has authenticated. */
export const creatorAcl: readonly Acl[] = [{ perms: Permission.all, id: { scheme: "auth", id: "" } }];

export interface DigestAclOptions {
  /**
   * The servers' `zookeeper.DigestAuthenticationProvider.digestAlg`, such as `"SHA-256"`. All of them need the same one: a server with another one
   * does not recognise the user. Default `"SHA1"`, the servers' default.
   */
  readonly algorithm?: string | undefined;
}

const digestAclNames: OptionNames<DigestAclOptions> = defineOptions({ algorithm: true });

/**
 * An entry for a user of the `digest` scheme, which holds a hash of the password.
 *
 * @throws InvalidArgumentError on an algorithm that this Node.js does not have
 */
export function digestAcl(
  username: string,
  password: string,
  perms: number = Permission.all,
  options: DigestAclOptions = {},
): Acl {
  checkOptions(options, digestAclNames, { op: "digestAcl" });
  return { perms, id: { scheme: "digest", id: credentialDigest(`${username}:${password}`, options.algorithm) } };
}

/**
 * @throws InvalidArgumentError on an ACL that no server accepts
 */
export function checkAcl(acl: readonly Acl[], context: { readonly op: string; readonly path?: string }): void {
  if (!Array.isArray(acl) || acl.length === 0) throw new InvalidArgumentError("acl has no entries", context);
  for (const [index, entry] of acl.entries()) {
    const { perms, id }: Partial<Acl> = entry ?? {};
    if (perms === undefined || !Number.isInteger(perms) || perms < 0 || perms > Permission.all) {
      throw new InvalidArgumentError(`acl entry ${index}: perms ${String(perms)} is not within 0..31`, context);
    }
    if (typeof id?.scheme !== "string" || id.scheme === "" || typeof id.id !== "string") {
      throw new InvalidArgumentError(`acl entry ${index}: needs an id with a scheme`, context);
    }
  }
}

/**
 * The server's form of the credential `user:password`: `user:base64(hash(user:password))`
 * (org.apache.zookeeper.server.auth.DigestAuthenticationProvider).
 *
 * @param algorithm Java's name for it, as in the servers' configuration, or the name in `node:crypto`
 * @throws InvalidArgumentError on an algorithm that this Node.js does not have
 */
export function credentialDigest(credential: string, algorithm: string = "SHA1"): string {
  const user = credential.split(":")[0] ?? "";
  return `${user}:${hashOf(algorithm).update(credential, "utf8").digest("base64")}`;
}

/** Java writes SHA-256, SHA-512/256 and SHA3-256 where OpenSSL writes sha256, sha512-256 and sha3-256. */
function hashOf(algorithm: string): Hash {
  try {
    return createHash(algorithm.toLowerCase().replace(/^sha-/, "sha").replace("/", "-"));
  } catch (cause) {
    const name = JSON.stringify(algorithm);
    throw new InvalidArgumentError(`digestAcl: this Node.js has no algorithm ${name}`, { op: "digestAcl", cause });
  }
}
