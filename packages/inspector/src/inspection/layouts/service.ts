import type { CachedNode } from "@quorate/core";
import { joinPath, nodeName, parentPath } from "@quorate/core/internal";
import { decodeInstance, type ServiceInstance } from "@quorate/registry";
import type { Instance, ServiceItem } from "../../view.ts";
import type { Layout } from "./layout.ts";
import { memoize } from "./memoize.ts";
import { listParticipants, omittedCount, participantOf } from "./participant.ts";

/** Services of `@quorate/registry`, Apache Curator's ServiceDiscovery and Spring Cloud Zookeeper. */
export const serviceLayout: Layout<ServiceItem> = {
  kind: "service",

  itemPathsOf: (znode) => (entryOf(znode) === undefined ? [] : [parentPath(znode.path)]),

  itemAt(path, tree) {
    const znodes = tree
      .children(path)
      .toSorted()
      .flatMap((name) => tree.get(joinPath(path, name)) ?? [])
      .filter((znode) => entryOf(znode) !== undefined);
    if (znodes.length === 0) return undefined;
    const instances = listParticipants(znodes, instanceOf);
    return { item: { kind: "service", path, name: nodeName(path), instances, ...omittedCount(znodes) } };
  },
};

function instanceOf(znode: CachedNode): Instance | undefined {
  const entry = entryOf(znode);
  if (entry === undefined) return undefined;
  return { ...participantOf(znode, entry.id, entry.address), address: addressOf(entry), enabled: entry.enabled };
}

function addressOf({ address = "?", port, sslPort }: Entry): string {
  const host = address.includes(":") ? `[${address}]` : address;
  const chosen = port ?? sslPort;
  return chosen === undefined ? host : `${host}:${chosen}`;
}

/** An instance without its payload, which can take many times the memory of its znode. */
type Entry = Pick<ServiceInstance, "id" | "address" | "port" | "sslPort" | "enabled">;

function entryOf(znode: CachedNode): Entry | undefined {
  return znode.data === null ? undefined : decoded(znode);
}

const decoded = memoize(({ path, data }): Entry | undefined => {
  try {
    const { id, address, port, sslPort, enabled } = decodeInstance(path, data);
    return { id, address, port, sslPort, enabled };
  } catch {
    return undefined;
  }
});
