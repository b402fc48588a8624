import { type Acl, Permission } from "@quorate/core";

/** Whether every client has this identity. A network with a prefix length of 0 contains every address. */
export function isAnyone({ scheme, id }: Acl["id"]): boolean {
  return scheme === "world" || (scheme === "ip" && /\/0+$/.test(id));
}

/** Which of the permissions read and write a client without credentials has, or can grant itself. */
export function publicAccess(acl: readonly Acl[]): number {
  const both = Permission.read | Permission.write;
  // ClickHouse Keeper stores an open ACL as an empty one.
  if (acl.length === 0) return both;
  const perms = acl.reduce((sum, entry) => (isAnyone(entry.id) ? sum | entry.perms : sum), 0);
  return (perms & Permission.admin) === 0 ? perms & both : both;
}
