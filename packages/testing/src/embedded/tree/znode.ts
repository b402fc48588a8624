import type { Acl, Stat } from "@quorate/protocol";

/** When the server deletes a znode automatically. */
export type Lifetime =
  | { readonly kind: "persistent" }
  /** Ends with the session. */
  | { readonly kind: "ephemeral"; readonly sessionId: bigint }
  /** The server reaps it once its last child is gone. */
  | { readonly kind: "container" }
  /** The server reaps it once it has no children and has not been modified for `ttlMs`. */
  | { readonly kind: "ttl"; readonly ttlMs: number };

export const persistent: Lifetime = { kind: "persistent" };
export const container: Lifetime = { kind: "container" };

/** The initial capacity of the server's set. */
const initialBuckets = 8;
const loadFactor = 0.75;

/** The names of a znode's children, listed in the order of the server's `java.util.HashSet`. */
class ChildSet {
  /** The hash of each name, in the order of insertion. */
  readonly #hashes = new Map<string, number>();
  /** The table grows and never shrinks. */
  #buckets = initialBuckets;
  #listed: readonly string[] | undefined;

  get size(): number {
    return this.#hashes.size;
  }

  has(name: string): boolean {
    return this.#hashes.has(name);
  }

  add(name: string): void {
    this.#hashes.set(name, hashOf(name));
    if (this.size > this.#buckets * loadFactor) this.#buckets *= 2;
    this.#listed = undefined;
  }

  delete(name: string): void {
    this.#hashes.delete(name);
    this.#listed = undefined;
  }

  /** The names by bucket, and within a bucket in the order of insertion. */
  list(): readonly string[] {
    if (this.#listed !== undefined) return this.#listed;
    const names = [...this.#hashes.keys()];
    const { length } = names;
    const keys = new Float64Array(length);
    let index = 0;
    for (const hash of this.#hashes.values()) keys[index] = (hash & (this.#buckets - 1)) * length + index++;
    this.#listed = Array.from(keys.sort(), (key) => names[key % length] as string);
    return this.#listed;
  }

  /** Iterates in the order of insertion, which clients never see. */
  [Symbol.iterator](): Iterator<string> {
    return this.#hashes.keys();
  }
}

/** `String.hashCode()`, spread as `HashMap` spreads it. */
function hashOf(name: string): number {
  let hash = 0;
  for (let index = 0; index < name.length; index++) hash = (Math.imul(hash, 31) + name.charCodeAt(index)) | 0;
  return hash ^ (hash >>> 16);
}

/** The transaction of a change. */
export interface Transaction {
  readonly zxid: bigint;
  /** Wall clock, milliseconds since 1970. */
  readonly time: bigint;
  /** Transactions after this zxid were still in flight when this one was ordered. Default: none were. */
  readonly committedZxid?: bigint;
}

export interface ZnodeContent {
  readonly data: Uint8Array | null;
  readonly acl: readonly Acl[];
  readonly lifetime: Lifetime;
}

const none = new ChildSet();

/** The highest sequence number. */
export const maxSequence: number = 2 ** 31 - 1;

/** One znode. Only the tree changes it. */
export class Znode {
  data: Uint8Array | null;
  acl: readonly Acl[];
  readonly lifetime: Lifetime;
  czxid: bigint;
  mzxid: bigint;
  pzxid: bigint;
  ctime: bigint;
  mtime: bigint;
  version = 0;
  aversion = 0;
  /** The number of children ever created, which is also the next sequence number. */
  creations = 0;
  /** How often the data of a child was set. Only Keeper counts this, as part of `cversion`. */
  childUpdates = 0;
  /** Past `maxSequence` the counter wraps to -2^31, but only while the transaction `zxid` is in flight. */
  overflow: { readonly next: number; readonly zxid: bigint } | undefined;
  #children: ChildSet | undefined;

  constructor({ data, acl, lifetime }: ZnodeContent, { zxid, time }: Transaction) {
    this.data = data;
    this.acl = acl;
    this.lifetime = lifetime;
    this.czxid = zxid;
    this.mzxid = zxid;
    this.pzxid = zxid;
    this.ctime = time;
    this.mtime = time;
  }

  /** Names, not paths. */
  get children(): Omit<ChildSet, "add" | "delete"> {
    return this.#children ?? none;
  }

  /** The number of a sequential child that `transaction` creates. */
  nextSequence({ zxid, committedZxid = zxid - 1n }: Transaction): number {
    return this.overflow !== undefined && this.overflow.zxid > committedZxid ? this.overflow.next : this.creations;
  }

  addChild(name: string): void {
    this.#children ??= new ChildSet();
    this.#children.add(name);
  }

  removeChild(name: string): void {
    this.#children?.delete(name);
  }

  /**
   * The stat that clients see. As in ZooKeeper, `cversion` counts child creations and deletions although only creations
   * are stored, and containers and TTL nodes report no owner.
   */
  stat(): Stat {
    const numChildren = this.children.size;
    return {
      czxid: this.czxid,
      mzxid: this.mzxid,
      ctime: this.ctime,
      mtime: this.mtime,
      version: this.version,
      cversion: (this.creations * 2 - numChildren + this.childUpdates) | 0,
      aversion: this.aversion,
      ephemeralOwner: this.lifetime.kind === "ephemeral" ? this.lifetime.sessionId : 0n,
      dataLength: this.data?.length ?? 0,
      numChildren,
      pzxid: this.pzxid,
    };
  }
}
