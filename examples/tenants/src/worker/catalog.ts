import { isDeepStrictEqual } from "node:util";
import type { CacheChange, CachedNode, Client } from "@quorate/core";
import * as z from "zod";
import { configsPath } from "../paths.ts";
import { decode, documentSchema, idSchema, type Tenant } from "../tenant.ts";

export interface Catalog {
  /** The last valid configuration of each tenant, by id. */
  readonly tenants: ReadonlyMap<string, Tenant>;
  /** Each listener is called with the id of a tenant that was added, changed or removed. */
  readonly listeners: Set<(id: string) => void>;
  /** Resolves when the catalog or its client is closed. Rejects after a permanent error. */
  readonly ended: Promise<void>;
  close(): Promise<void>;
}

/** Watches all tenants through one cache. A change reads and validates only the tenant that has changed. */
export async function openCatalog(client: Client): Promise<Catalog> {
  const cache = await client.cache(configsPath, { mode: "children" });
  const tenants = new Map<string, Tenant>();
  const listeners = new Set<(id: string) => void>();

  function update(id: string, tenant: Tenant | undefined): void {
    if (isDeepStrictEqual(tenant, tenants.get(id))) return;
    if (tenant === undefined) tenants.delete(id);
    else tenants.set(id, tenant);
    for (const listener of listeners) listener(id);
  }

  function validate(id: string, node: CachedNode): void {
    const result = documentSchema.safeParse(decode(node.data));
    if (result.success) update(id, { ...result.data, id });
    else client.logger.error(`ignoring the invalid configuration of tenant ${id}: ${z.prettifyError(result.error)}`);
  }

  function apply(change: CacheChange): void {
    const id = change.path.slice(configsPath.length + 1);
    if (!idSchema.safeParse(id).success) return; // such as .history
    // The cache reports a znode that was deleted and recreated between two reads as updated.
    const isRecreated = change.type === "updated" && change.before.stat.czxid !== change.node.stat.czxid;
    if (change.type === "removed" || isRecreated) update(id, undefined);
    if (change.type !== "removed") validate(id, change.node);
  }

  async function watch(): Promise<void> {
    for (const [path, node] of cache.entries()) apply({ type: "added", path, node });
    for await (const change of cache.changes()) apply(change);
  }

  return { tenants, listeners, ended: watch(), close: () => cache.close() };
}
