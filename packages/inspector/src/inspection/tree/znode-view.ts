import { type Acl, type Client, NoAuthError } from "@quorate/core";
import { catchNoAuth, hex } from "@quorate/core/internal";
import { type CallOptions } from "@quorate/core/recipe";
import type { ZnodeView } from "../../view.ts";
import { type FormattedData, formatData } from "./format-data.ts";
import { permissionText } from "./permissions.ts";

/** Reads as much of a znode as the client's permissions allow. */
export async function znodeView(client: Client, path: string, options: CallOptions): Promise<ZnodeView> {
  const [znode, acl] = await Promise.all([catchNoAuth(client.get(path, options)), aclOf(client, path, options)]);
  // Many server versions return the stat even without read permission.
  const stat = znode === "unreadable" ? await client.exists(path, options).catch(ignoreNoAuth) : znode.stat;
  const shown: FormattedData = znode === "unreadable" ? { type: "unreadable", text: "" } : await formatData(znode.data);
  const { ephemeralOwner = 0n, dataLength = 0, version = -1, ctime = 0n, mtime = 0n, numChildren = 0 } = stat ?? {};
  return {
    path,
    ...shown,
    bytes: dataLength,
    version,
    createdMs: Number(ctime),
    changedMs: Number(mtime),
    lifetime: ephemeralOwner === 0n ? "persistent" : "ephemeral",
    ...(ephemeralOwner !== 0n && { session: hex(ephemeralOwner) }),
    children: numChildren,
    acl,
  };
}

async function aclOf(client: Client, path: string, options: CallOptions): Promise<ZnodeView["acl"]> {
  const { acl } = (await client.getAcl(path, options).catch(ignoreNoAuth)) ?? { acl: [] };
  return acl.map(({ perms, id }) => ({ scheme: id.scheme, id: publicId(id), permissions: permissionText(perms) }));
}

function ignoreNoAuth(error: unknown): undefined {
  if (!(error instanceof NoAuthError)) throw error;
}

/** Schemes whose ids hold no secret. */
const harmless: readonly string[] = ["world", "auth", "ip", "sasl", "x509", "host"];

/**
 * A digest id is `name:hash`, and the hash is as sensitive as a weak password. Ids of unknown schemes may be entirely
 * secret.
 */
function publicId({ scheme, id }: Acl["id"]): string {
  if (scheme === "digest") return id.split(":")[0] ?? "";
  return harmless.includes(scheme) ? id : "";
}
