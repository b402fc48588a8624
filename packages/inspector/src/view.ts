/**
 * What an inspector tells about an ensemble: plain JSON, which the page receives as it is. Times are milliseconds since 1970; ids of sessions and
 * transactions are hexadecimal text, because JSON has no 64-bit numbers. Texts come from ZooKeeper and may contain anything: show them as text.
 */

/**
 * One thing that the tree's layouts show. `kind` and `path` together identify it. A list of parties has the first 500, and `more` tells how many are
 * left out of all lists of the item.
 */
export type Item =
  | LockItem
  | LeaderItem
  | ServiceItem
  | GroupItem
  | QueueItem
  | ScheduleItem
  | ShardsItem
  | ConfigItem
  | ServerItem;

export type ItemKind = Item["kind"];

/** A process that holds something, waits for it or belongs to it: one ephemeral znode. */
export interface Party {
  /** The path of its znode. */
  readonly path: string;
  /** Its id as the recipe stores it, or else the name of its znode. */
  readonly id: string;
  readonly host?: string;
  /** When its znode was created, by the server's clock. */
  readonly sinceMs: number;
  readonly session: string;
  /** Somebody has asked the holder of a lock to hand it over. */
  readonly asked?: true;
  /** Set if the inspector may not read its znode: then only `path` is certain. */
  readonly unreadable?: true;
}

export interface LockItem {
  readonly kind: "lock";
  readonly path: string;
  readonly type: "mutex" | "read-write" | "semaphore";
  readonly holders: readonly Party[];
  /** The next holder first. */
  readonly waiting: readonly Party[];
  readonly more?: number;
}

export interface LeaderItem {
  readonly kind: "leader";
  readonly path: string;
  readonly leader?: Party;
  readonly standby: readonly Party[];
  readonly more?: number;
  readonly proclamation?: string;
}

export interface ServiceItem {
  readonly kind: "service";
  readonly path: string;
  readonly name: string;
  readonly instances: readonly Instance[];
  readonly more?: number;
}

export interface Instance extends Party {
  /** Host and port, as a caller writes them. */
  readonly address: string;
  /** False while the instance is drained: it runs, but gets no new calls. */
  readonly enabled: boolean;
}

export interface GroupItem {
  readonly kind: "group";
  readonly path: string;
  readonly members: readonly Party[];
  readonly more?: number;
}

export interface QueueItem {
  readonly kind: "queue";
  readonly path: string;
  readonly ready: number;
  readonly delayed: number;
  /** Items that a consumer has in hand. */
  readonly claimed: readonly Claim[];
  readonly more?: number;
  readonly failed: readonly FailedItem[];
  /** The whole number of failed items; `failed` has the newest ones. */
  readonly failedCount: number;
}

export interface Claim extends Party {
  /** The item's id. */
  readonly item: string;
}

export interface FailedItem {
  /** The item's id. */
  readonly item: string;
  readonly attempts: number;
  readonly sinceMs: number;
}

export interface ScheduleItem {
  readonly kind: "schedule";
  readonly path: string;
  /** In words, such as `every 5m` or a cron expression with its time zone. */
  readonly timetable: string;
  /** The newest first. */
  readonly past: readonly Fire[];
  readonly nextMs: readonly number[];
  readonly participants: readonly Party[];
  readonly more?: number;
}

export interface Fire {
  readonly atMs: number;
  readonly outcome: string;
  readonly by?: string;
  readonly tookMs?: number;
}

export interface ShardsItem {
  readonly kind: "shards";
  readonly path: string;
  readonly count: number;
  readonly members: readonly Party[];
  readonly more?: number;
  /** Owner by shard. A shard that is missing here has none at this moment. */
  readonly owners: Readonly<Record<string, Party>>;
}

export interface ConfigItem {
  readonly kind: "config";
  readonly path: string;
  /** The version of the znode. */
  readonly version: number;
  readonly changedMs: number;
  readonly bytes: number;
  /** The number of earlier versions that can be shown. */
  readonly earlier: number;
}

export interface ServerItem {
  readonly kind: "server";
  /** Host and port. */
  readonly path: string;
  readonly role: "leader" | "follower" | "observer" | "standalone" | "unknown";
  readonly health: "ok" | "no quorum" | "unreachable";
  /** These are set where the server tells them. */
  readonly version?: string;
  readonly connections?: number;
  readonly latencyMs?: number;
}

/**
 * A time for which a party held something. The page draws these as bars. The one of a present holder has its `party.path`, and tells since when it
 * holds: `party.sinceMs` is the time at which it lined up.
 */
export interface Tenure {
  /** Counts up from the start of the inspector. */
  readonly id: number;
  readonly kind: "lock" | "leader" | "shards";
  readonly path: string;
  /** Only for shards. */
  readonly shard?: string;
  readonly party: Party;
  /** The time at which its znode was created, if it held then already or if the inspector started later: the longest time that is possible. */
  readonly fromMs: number;
  /** Missing while it lasts. */
  readonly toMs?: number;
  /**
   * `lost` if its session ended, `released` if the session went on, `unknown` if nothing shows which. It turns from `unknown` to `released` if the
   * session shows itself again.
   */
  readonly end?: "released" | "lost" | "unknown";
}

/** What has changed since the last message. The first message has everything. */
export interface Update {
  /** True in the first message, and after a new start of the inspector: forget what you had. */
  readonly anew?: true;
  readonly atMs: number;
  /** The inspector's own connection to the ensemble. While it is not `connected`, everything else may be out of date. */
  readonly connection: "connected" | "suspended" | "lost";
  /** False while the inspector still reads the tree. */
  readonly complete: boolean;
  /** The number of sessions that own a znode. The servers alone know the others. */
  readonly sessions: number;
  readonly put: readonly Item[];
  readonly gone: readonly { readonly kind: ItemKind; readonly path: string }[];
  readonly tenures: readonly Tenure[];
}

/** A page of a znode's children, in the order of their names. */
export interface TreePage {
  readonly path: string;
  readonly children: readonly { readonly name: string; readonly children: number; readonly bytes: number }[];
  /** Pass it as `after` for the next page. Missing on the last one. */
  readonly next?: string;
}

/** One znode, its data shown as what it is. */
export interface ZnodeView {
  readonly path: string;
  /** `gzip` data is shown unpacked, by `inner`. `text` is cut at the limit, `bytes` are shown as a hex dump. */
  readonly type: "none" | "json" | "number" | "text" | "bytes" | "unreadable";
  readonly gzip?: true;
  readonly text: string;
  readonly truncated?: true;
  readonly bytes: number;
  readonly version: number;
  readonly createdMs: number;
  readonly changedMs: number;
  /** The servers do not tell containers and znodes with a time to live from other persistent ones. */
  readonly lifetime: "persistent" | "ephemeral";
  readonly session?: string;
  readonly children: number;
  /** The permissions by scheme and id; secrets, such as the hash of a password, are left out. */
  readonly acl: readonly { readonly scheme: string; readonly id: string; readonly permissions: string }[];
}

export interface SearchResult {
  /** In the order of the tree. */
  readonly paths: readonly string[];
  /** True if there are more than the limit. */
  readonly more: boolean;
}

/** One version of a configuration, with its text to read and to compare. */
export interface ConfigVersion {
  readonly version: number;
  /** The zxid of the write, in decimal. Unlike `version`, it does not repeat when the znode is recreated. */
  readonly mzxid: string;
  readonly atMs: number;
  readonly text: string;
  /** Set if `text` is incomplete because of a size limit. */
  readonly truncated?: true;
}

/** A version of a configuration. With `mzxid`, a recreated znode that has the same version does not match. */
export interface ConfigReference {
  readonly path: string;
  readonly version: number;
  readonly mzxid?: string | undefined;
}

/** A change that a person asks for. Refused unless the inspector was created with `allowChanges`. */
export type Change =
  | ({ readonly do: "edit-config"; readonly text: string } & ConfigReference)
  | ({ readonly do: "roll-back-config" } & ConfigReference)
  | { readonly do: "ask-to-hand-over"; readonly path: string }
  | { readonly do: "retry-failed-item"; readonly path: string; readonly item: string }
  | { readonly do: "set-enabled"; readonly path: string; readonly enabled: boolean };
