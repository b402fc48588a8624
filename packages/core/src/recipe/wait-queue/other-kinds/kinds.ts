/** How to recognize the kinds of recipes that can meet at one path, as when a deploy replaces one with another. @module */
import { type Contender, sortContenders } from "../contender-names.ts";

/** The kinds whose contenders are children of the recipe's path. */
export const kindsByMarker: ReadonlyMap<string, string> = new Map([
  ["lock-", "mutex"],
  ["__READ__", "read-write lock"],
  ["__WRIT__", "read-write lock"],
  ["latch-", "leader latch"],
  ["turn-", "schedule"],
  ["__lock__", "kazoo lock"],
  ["__rlock__", "kazoo lock"],
]);

/** The kinds whose live znodes are in a subdirectory. The subdirectory alone proves nothing: it can outlive them. */
export const subdirectoryKinds = [
  { kind: "semaphore", subdirectory: "leases", marker: "lease-" },
  { kind: "group of shards", subdirectory: "members", marker: "member-" },
] as const;

export type SubdirectoryKind = (typeof subdirectoryKinds)[number];

/** Waiting is useless after a contender that stays for life, and after kazoo, which by default does not wait in turn. */
export const isIncompatible = (marker: string): boolean =>
  ["latch-", "turn-", "__lock__", "__rlock__"].includes(marker);

/** A contender's name starts with a UUID, unlike the directory of a nested lock. */
export const hasUuid = (name: string): boolean => /^(?:_c_|[\da-f]{32}__)/.test(name);

/** The contenders of any kind among the children of a recipe's path, oldest first. */
export function contendersOfAnyKind(names: readonly string[]): Contender[] {
  return sortContenders(names.filter(hasUuid), ...kindsByMarker.keys());
}
