import { checkOptions, defineOptions, describeValue, type OptionNames } from "@quorate/core/internal";
import { EmbeddedServerError } from "../../errors.ts";
import type { WireOp } from "../../proxy/reply-drop.ts";
import type { ServerVersion } from "../version.ts";

/** In the order of their bits in `/keeper/feature_flags`. */
const allFlags = [
  "filtered_list",
  "multi_read",
  "check_not_exists",
  "create_if_not_exists",
  "remove_recursive",
  "multi_watches",
  "check_stat",
  "persistent_watches",
  "create_with_stats",
  "try_remove",
  "list_with_stat_and_data",
] as const;

/** A feature flag, spelled as in ClickHouse Keeper's configuration. */
export type KeeperFeatureFlag = (typeof allFlags)[number];

export interface EmbeddedKeeperOptions {
  /**
   * All enabled feature flags. `multi_read`, `persistent_watches` and `create_with_stats` enable requests. The others
   * are only advertised, because the server does not implement Keeper's own requests. Default: `filtered_list`,
   * `multi_read`, `check_not_exists`, `create_if_not_exists` and `remove_recursive`.
   */
  readonly featureFlags?: readonly KeeperFeatureFlag[] | undefined;
  /** Whether the data was converted from ZooKeeper, and so includes `/zookeeper/config`. Default false. */
  readonly converted?: boolean | undefined;
}

const keeperOptions: OptionNames<EmbeddedKeeperOptions> = defineOptions({ featureFlags: true, converted: true });

const requestsByFlag: Readonly<Partial<Record<KeeperFeatureFlag, readonly WireOp[]>>> = {
  multi_read: ["multiRead"],
  persistent_watches: ["addWatch", "checkWatches", "removeWatches", "setWatches", "setWatches2"],
  create_with_stats: ["create2"],
};

const neverSupported: readonly WireOp[] = [
  "createContainer",
  "createTtl",
  "getEphemerals",
  "getAllChildrenNumber",
  "whoAmI",
];

/** @throws InvalidArgumentError for an unknown option; EmbeddedServerError for an invalid one */
export function resolveKeeper(options: EmbeddedKeeperOptions): ServerVersion {
  checkOptions(options, keeperOptions, { op: "EmbeddedServer.start" });
  const { featureFlags = allFlags.slice(0, 5), converted = false } = options;
  const invalid: unknown[] = Array.isArray(featureFlags)
    ? featureFlags.filter((flag) => !allFlags.includes(flag))
    : [featureFlags];
  if (invalid.length > 0) {
    throw new EmbeddedServerError(
      `option keeper.featureFlags must be an array of ${allFlags.join(", ")}, got ${describeValue(invalid[0])}`,
    );
  }
  const disabled = allFlags.flatMap((flag) => (featureFlags.includes(flag) ? [] : (requestsByFlag[flag] ?? [])));
  return {
    release: "25.8.1",
    rules: {
      eventsNeedRead: false,
      existsNeedsRead: false,
      missedEventsNeedRead: false,
      sequenceSticks: false,
      closeListsEphemerals: false,
      multiHasCreate2: false,
      hasHardQuotas: false,
      canThrottle: false,
      readOnlyResumes: false,
      reapsUnusedContainers: false,
      unknown: new Set([...neverSupported, ...disabled]),
      keeper: { systemZnodes: systemZnodesOf(featureFlags, converted) },
    },
  };
}

function systemZnodesOf(flags: readonly KeeperFeatureFlag[], converted: boolean): ReadonlyMap<string, Uint8Array> {
  // The first flag is the highest bit of the first byte.
  const bits = Buffer.alloc(2);
  bits.writeUInt16BE(flags.reduce((all, flag) => all | (0x8000 >> allFlags.indexOf(flag)), 0));
  const empty = new Uint8Array(0);
  const znodes = new Map<string, Uint8Array>([
    ["/", empty],
    ["/keeper", empty],
    ["/keeper/api_version", Buffer.from("2")],
    ["/keeper/feature_flags", bits],
  ]);
  if (converted) for (const path of ["/zookeeper", "/zookeeper/quota", "/zookeeper/config"]) znodes.set(path, empty);
  return znodes;
}
