/**
 * What Quorate knows about the trees of Spring, Kafka and Solr, so that it neither damages nor misreads them.
 *
 * @module
 */

import type { Client } from "@quorate/core";
import { catchNoAuth, chrootOf, historyPathOf, joinPath, parentPath } from "@quorate/core/internal";
import type { CallOptions } from "@quorate/core/recipe";
import { formatsOfText } from "./formats/detect-format.ts";
import type { ZnodeTree } from "./layouts/layout.ts";

/** A program that lists a znode's directory, and misreads a history there. */
export interface HistoryHazard {
  readonly owner: "Spring" | "Kafka";
  /** True if a write must start no history unless the user asks for one. */
  readonly isAvoided: boolean;
  /** The subtree whose deletion repairs the owner. */
  readonly harmfulPath: string;
}

/**
 * Returns how a history at `path` can harm Spring or Kafka, if it can.
 *
 * The check misses a nested Spring property if its root is not named `config`, or if its value looks like a document,
 * such as `a=b`. Only the command and the inspector make this check; a `ConfigWatcher` does not.
 */
export async function historyHazardAt(
  client: Client,
  path: string,
  text: string,
  options: CallOptions,
): Promise<HistoryHazard | undefined> {
  if (await isKafkaEntry(client, path, options)) {
    const isAvoided = (await catchNoAuth(client.exists(historyPathOf(path), options))) === undefined;
    // Kafka also fails on an empty `.history`.
    return { owner: "Kafka", isAvoided, harmfulPath: parentPath(historyPathOf(path)) };
  }
  if (!(await isSpringEntry(client, path, text, options))) return undefined;
  // If the directory has a history, another one does no new harm. An empty `.history` remains after a repair.
  const directory = await catchNoAuth(client.exists(parentPath(historyPathOf(path)), options));
  const hasHistory = typeof directory === "object" && directory.numChildren > 0;
  return { owner: "Spring", isAvoided: !hasHistory, harmfulPath: historyPathOf(path) };
}

/**
 * Recognizes a single value without a history in a directory of a Spring context. Spring would bind a history there as
 * more entries of a map. The name's extension does not count, because a logger's name can end in `.properties`.
 *
 * The value must be three or more levels below a znode named `config`, which may be in the chroot.
 */
async function isSpringEntry(client: Client, path: string, text: string, options: CallOptions): Promise<boolean> {
  if (!/\/config\/[^/]+\/[^/]+\/./.test(`${chrootOf(client)}${path}`)) return false;
  if (text.trim().includes("\n") || formatsOfText(text).length > 0) return false;
  return (await client.exists(historyPathOf(path), options)) === undefined;
}

/** Kafka's controller parses every child of `brokers/topics` and `brokers/ids`. Only Kafka has `brokers/seqid`. */
export async function isKafkaEntry(client: Client, path: string, options: CallOptions): Promise<boolean> {
  if (!/\/brokers\/(topics|ids)\/[^/]+$/.test(`${chrootOf(client)}${path}`)) return false;
  const directory = parentPath(path);
  // This chroot hides `seqid`.
  if (directory === "/") return true;
  return (await catchNoAuth(client.exists(joinPath(parentPath(directory), "seqid"), options))) !== undefined;
}

/** Kafka stores its settings, and its users' credentials, in `config/<entity type>/<entity>`. */
export function belongsToKafka(path: string, tree: ZnodeTree): boolean {
  // A topic may be named `config`.
  const [, brokers] = /^(.*\/brokers)\/topics\//.exec(path) ?? [];
  if (brokers !== undefined && tree.children(brokers).includes("seqid")) return true;
  const [, root = "", type] =
    /^(.*?)\/config\/(topics|brokers|changes|users|clients|ips|client-metrics)\//.exec(path) ?? [];
  if (type === undefined) return false;
  // An application may have one of these two names.
  if (type !== "users" && type !== "clients") return true;
  return tree.children(root || "/").includes("brokers") || tree.children(`${root}/config`).includes("changes");
}

/** Kafka takes the next broker id from the version of this znode. */
export const kafkaBrokerCounter: RegExp = /\/brokers\/seqid$/;

/** The children of these directories are named by Kafka's users, so trailing digits are not sequence numbers. */
export const kafkaNamesDirectory: RegExp =
  /\/(brokers\/topics|admin\/delete_topics|config\/topics|kafka-acl(-extended\/prefixed)?\/\w+)$/;

/**
 * Solr keeps a request in this queue while it works on it, which can take hours.
 *
 * `quorate check` ignores this directory, and so does not notice if that queue is stuck.
 */
export const solrWorkDirectory: RegExp = /\/overseer\/collection-queue-work$/;
