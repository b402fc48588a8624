// Replaces the identity of a digest user's old password with that of its new password, in every ACL.
// docs/operating/security.md has the steps of a rotation.
//
// The script cannot change an ACL without the admin permission, and skips the children of a znode that it cannot read.
// If the service uses such a path, add an identity that has the missing permission to `auth`, in both runs. If the ACL
// has no such identity, use the servers' superuser (zookeeper.DigestAuthenticationProvider.superDigest).
//
// A backup keeps the ACLs from the time when it was taken, and so needs the old password.
import { connect, digestAcl, NoAuthError, NoNodeError } from "@quorate/core";

const username = "orders";
const { OLD_PASSWORD, NEW_PASSWORD } = process.env;
if (!OLD_PASSWORD || !NEW_PASSWORD) throw new Error("set OLD_PASSWORD and NEW_PASSWORD");
const oldId = digestAcl(username, OLD_PASSWORD).id;
const newId = digestAcl(username, NEW_PASSWORD).id;

const client = await connect(process.env["QUORATE_CONNECT"] ?? "127.0.0.1:2181", {
  auth: [
    { scheme: "digest", username, password: OLD_PASSWORD },
    { scheme: "digest", username, password: NEW_PASSWORD },
  ],
});

/**
 * @param {string} path
 * @returns {Promise<void>}
 */
async function rotate(path) {
  try {
    const { acl, stat } = await client.getAcl(path);
    if (acl.some(({ id }) => id.id === oldId.id)) {
      const replaced = acl.map(({ id, perms }) => ({ id: id.id === oldId.id ? newId : id, perms }));
      await client.setAcl(path, replaced, { version: stat.aversion });
      console.log(`changed ${path}`);
    }
    // The server hides the hashes from a client without the admin permission.
    if (acl.some(({ id }) => id.id === `${username}:x`)) console.log(`no admin permission: ${path}`);
    for (const name of await client.children(path)) await rotate(`${path === "/" ? "" : path}/${name}`);
  } catch (error) {
    if (error instanceof NoAuthError) console.log(`no read permission: ${path}`);
    else if (!(error instanceof NoNodeError)) throw error;
  }
}
try {
  await rotate("/");
} finally {
  await client.close();
}
