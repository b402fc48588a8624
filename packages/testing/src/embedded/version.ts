import { EmbeddedServerError } from "../errors.ts";
import type { WireOp } from "../proxy/reply-drop.ts";

/** Behaviour that differs between releases, as measured on real servers. */
export interface VersionTraits {
  /** Only sessions with read permission get a znode's watch events. */
  readonly eventsNeedRead: boolean;
  /** Without read permission, `exists` fails with NO_AUTH and sets no watch. */
  readonly existsNeedsRead: boolean;
  /** After a reconnect, only sessions with read permission get the events that they missed. */
  readonly missedEventsNeedRead: boolean;
  /** The sequence counter stays at 2^31 - 1. Before 3.6 it wraps to -2^31. */
  readonly sequenceSticks: boolean;
  /** The transaction that ends a session lists its ephemeral paths (from 3.6 on). */
  readonly closeListsEphemerals: boolean;
  /** `create2` returns a stat in a transaction too (from 3.7.2, 3.8.2 and 3.9.0 on, ZOOKEEPER-4026). */
  readonly multiHasCreate2: boolean;
  /** The release can enforce quotas (from 3.7 on). */
  readonly hasHardQuotas: boolean;
  /** The release can reject requests with THROTTLED_OP (from 3.7 on). */
  readonly canThrottle: boolean;
  /**
   * A read-only server resumes a read-write session, although it cannot extend that session at the quorum. 3.4.13 does
   * and 3.9.6 does not; the boundary at 3.7 was not measured.
   */
  readonly readOnlyResumes: boolean;
  /** A container that has had no child is deleted five minutes after its last write (from 3.10 on, ZOOKEEPER-4915). */
  readonly reapsUnusedContainers: boolean;
  /** Requests that the release does not support. It responds with UNIMPLEMENTED and closes the connection. */
  readonly unknown: ReadonlySet<WireOp>;
  /**
   * Set if the server behaves like ClickHouse Keeper. These traits come from Keeper's source, and were not measured.
   */
  readonly keeper?: KeeperTraits;
}

export interface KeeperTraits {
  /** The data of the znodes that a new server has, parents first. */
  readonly systemZnodes: ReadonlyMap<string, Uint8Array>;
}

/**
 * The first 3.x release line that supports each request (org.apache.zookeeper.ZooDefs.OpCode). All lines support the
 * others.
 */
const knownSince: Readonly<Partial<Record<WireOp, number>>> = {
  create2: 5,
  createContainer: 5,
  createTtl: 5,
  reconfig: 5,
  checkWatches: 5,
  removeWatches: 5,
  multiRead: 6,
  getEphemerals: 6,
  getAllChildrenNumber: 6,
  setWatches2: 6,
  addWatch: 6,
  whoAmI: 7,
};

interface Change {
  /** The patch release of each line that brought the change: `8: 4` is 3.8.4. Later lines have it from the start. */
  readonly since: { readonly 8: number; readonly 9: number };
  /** The name under which distributions backport the fix. */
  readonly fix?: string;
}

const changes: Readonly<Record<Extract<keyof VersionTraits, `${string}Read`>, Change>> = {
  eventsNeedRead: { since: { 8: 4, 9: 2 }, fix: "CVE-2024-23944" },
  existsNeedsRead: { since: { 8: 4, 9: 2 } },
  missedEventsNeedRead: { since: { 8: 7, 9: 6 }, fix: "CVE-2026-59739" },
};

/** A server behaves like this release by default. */
const defaultVersion = "3.9.6";

/** `3.8.0`, or `3.8.0+CVE-2024-23944` with a backported fix. */
const pattern = /^3\.([4-9]|10)\.(\d{1,3})((?:\+CVE-\d{4}-\d{4,7})*)$/;

export interface ServerVersion {
  /** Such as `3.9.6`. */
  readonly release: string;
  readonly rules: VersionTraits;
}

/** @throws EmbeddedServerError for a version that the server cannot emulate */
export function resolveVersion(version: string = defaultVersion): ServerVersion {
  const [, line, patch, backports = ""] = pattern.exec(version) ?? [];
  const fixes = backports.split("+").slice(1);
  const known = Object.values(changes).map(({ fix }) => fix);
  if (line === undefined || !fixes.every((fix) => known.includes(fix))) {
    throw new EmbeddedServerError(
      `option version must be a release from 3.4 to 3.10 in the form major.minor.patch, such as 3.4.13, 3.9.6 or 3.8.0+CVE-2024-23944, got ${version}`,
    );
  }
  const has = ({ since, fix }: Change): boolean =>
    (line === "8" && Number(patch) >= since[8]) ||
    (line === "9" && Number(patch) >= since[9]) ||
    Number(line) > 9 ||
    (fix !== undefined && fixes.includes(fix));
  const unknown = Object.entries(knownSince).filter(([, since]) => Number(line) < since);
  const { eventsNeedRead, existsNeedsRead, missedEventsNeedRead } = changes;
  return {
    release: `3.${line}.${Number(patch)}`,
    rules: {
      eventsNeedRead: has(eventsNeedRead),
      existsNeedsRead: has(existsNeedsRead),
      missedEventsNeedRead: has(missedEventsNeedRead),
      sequenceSticks: Number(line) >= 6,
      closeListsEphemerals: Number(line) >= 6,
      multiHasCreate2: Number(line) >= 9 || (Number(line) >= 7 && Number(patch) >= 2),
      hasHardQuotas: Number(line) >= 7,
      canThrottle: Number(line) >= 7,
      readOnlyResumes: Number(line) < 7,
      reapsUnusedContainers: Number(line) >= 10,
      unknown: new Set(unknown.map(([name]) => name as WireOp)),
    },
  };
}
