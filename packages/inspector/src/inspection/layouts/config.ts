import type { CachedNode } from "@quorate/core";
import { historyName, historyPathOf, isRevokedHolder, joinPath, nodeName, parentPath } from "@quorate/core/internal";
import type { ConfigItem } from "../../view.ts";
import type { Layout, ZnodeTree } from "./layout.ts";

/**
 * Configurations: znodes with a `ConfigWatcher` history, and znodes with data at or below a znode named `config`, where
 * Spring Cloud Zookeeper stores its properties. Other configurations cannot be recognized.
 */
export const configLayout: Layout<ConfigItem> = {
  kind: "config",

  itemPathsOf(znode) {
    const { path } = znode;
    const directory = parentPath(path);
    if (nodeName(directory) === historyName) return [joinPath(parentPath(directory), nodeName(path))];
    const above = parentPath(directory);
    if (nodeName(above) === historyName) return [joinPath(parentPath(above), nodeName(directory))];
    return isBelowConfig(znode) ? [path] : [];
  },

  itemAt(path, tree) {
    const znode = tree.get(path);
    const headPath = historyPathOf(path);
    const head = tree.get(headPath);
    if (znode === undefined || (head === undefined && (!isBelowConfig(znode) || isKafkas(path, tree))))
      return undefined;
    const kept = tree.children(headPath).length;
    // One transaction writes both, unless the last writer kept no history.
    const isNewestKept = head?.stat.mzxid === znode.stat.mzxid;
    const { version, mtime, dataLength } = znode.stat;
    return {
      item: {
        kind: "config",
        path,
        version,
        changedMs: Number(mtime),
        bytes: dataLength,
        earlier: isNewestKept ? kept - 1 : kept,
      },
    };
  },
};

function isBelowConfig({ path, data, stat }: CachedNode): boolean {
  if (isRevokedHolder(data)) return false;
  return stat.dataLength > 0 && stat.ephemeralOwner === 0n && /(^|\/)config(\/|$)/.test(path);
}

/** Kafka stores its settings, and its users' credentials, in `config/<entity type>/<entity>`. */
function isKafkas(path: string, tree: ZnodeTree): boolean {
  const [, root = "", type] =
    /^(.*?)\/config\/(topics|brokers|changes|users|clients|ips|client-metrics)\//.exec(path) ?? [];
  if (type === undefined) return false;
  // An application may have one of these two names.
  if (type !== "users" && type !== "clients") return true;
  return tree.children(root || "/").includes("brokers") || tree.children(`${root}/config`).includes("changes");
}
