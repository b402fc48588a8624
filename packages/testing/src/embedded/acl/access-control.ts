import { type Acl, type ClientInfo, ErrorCode, type Id, Permission } from "@quorate/protocol";
import { requestError } from "../requests/outcome.ts";
import { type Scheme, schemes } from "./schemes.ts";

/** Checks permissions according to the server's authentication schemes. */
export class AccessControl {
  readonly #schemes: ReadonlyMap<string, Scheme>;

  /**
   * @param options `withSasl`: whether ACLs can name SASL users. A 3.8 server allows that only if it is configured for
   *   SASL.
   */
  constructor(options: { readonly withSasl: boolean }) {
    this.#schemes = schemes(options);
  }

  /**
   * @param permission a bit mask; any one of its bits is sufficient
   * @throws RequestError NO_AUTH
   */
  check(acl: readonly Acl[], permission: number, identities: readonly Id[]): void {
    if (!this.permits(acl, permission, identities)) throw requestError(ErrorCode.NO_AUTH);
  }

  permits(acl: readonly Acl[], permission: number, identities: readonly Id[]): boolean {
    if (acl.length === 0 || identities.some(({ scheme }) => scheme === "super")) return true;
    return acl.some(({ perms, id }) => {
      if ((perms & permission) === 0) return false;
      if (id.scheme === "world" && id.id === "anyone") return true;
      const scheme = this.#schemes.get(id.scheme);
      return identities.some((own) => own.scheme === id.scheme && scheme?.matches(own.id, id.id) === true);
    });
  }

  /**
   * Returns the ACL to store for a znode: removes duplicates, and replaces `auth` with the creator's identities.
   *
   * @throws RequestError INVALID_ACL for an empty list, an unknown scheme or a malformed id
   */
  resolve(requested: readonly Acl[], identities: readonly Id[]): readonly Acl[] {
    const [first] = requested;
    if (first === undefined) throw requestError(ErrorCode.INVALID_ACL);
    if (requested.length === 1) return this.#resolveEntry(first, identities);
    const distinct = new Map(requested.map((entry) => [`${entry.perms} ${entry.id.scheme} ${entry.id.id}`, entry]));
    return [...distinct.values()].flatMap((entry) => this.#resolveEntry(entry, identities));
  }

  /** The response to `whoAmI`. */
  clientInfo(identities: readonly Id[]): readonly ClientInfo[] {
    return identities.map(({ scheme, id }) => ({
      authScheme: scheme,
      user: this.#schemes.get(scheme)?.userName(id) ?? "",
    }));
  }

  #resolveEntry(entry: Acl, identities: readonly Id[]): readonly Acl[] {
    const { scheme, id } = entry.id;
    if (scheme === "world" && id === "anyone") return [entry];
    if (scheme === "auth") {
      const own = identities.filter((identity) => this.#schemes.get(identity.scheme)?.isAuthenticated === true);
      if (own.length === 0) throw requestError(ErrorCode.INVALID_ACL);
      return own.map((identity) => ({ perms: entry.perms, id: identity }));
    }
    if (this.#schemes.get(scheme)?.isValid(id) !== true) throw requestError(ErrorCode.INVALID_ACL);
    return [entry];
  }
}

/** Hides the digests from clients that have read permission but no admin permission. */
export function withoutDigests(acl: readonly Acl[]): readonly Acl[] {
  return acl.map((entry) =>
    entry.id.scheme === "digest" ? { ...entry, id: { ...entry.id, id: entry.id.id.replace(/:.*/s, ":x") } } : entry,
  );
}

const anyone = { scheme: "world", id: "anyone" } as const;

/** `world:anyone` with all permissions. */
export const openAcl: readonly Acl[] = [{ perms: Permission.all, id: anyone }];

/** The ACL of `/zookeeper/config`: `world:anyone` with read permission. */
export const configAcl: readonly Acl[] = [{ perms: Permission.read, id: anyone }];

/** Interns the open ACL, which most znodes have. */
export function internAcl(acl: readonly Acl[]): readonly Acl[] {
  const [entry] = acl;
  const isOpen = acl.length === 1 && entry?.perms === Permission.all && entry.id.scheme === "world";
  return isOpen ? openAcl : acl;
}
