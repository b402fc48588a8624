import type { Acl, Stat } from "@quorate/protocol";
import { ChildSet } from "./child-set.ts";
import type { Lifetime } from "./lifetime.ts";

/** The transaction of a change. */
export interface Transaction {
  readonly zxid: bigint;
  /** Wall clock, milliseconds since 1970. */
  readonly time: bigint;
  /** Transactions after this zxid were still in flight when this one was ordered. Default: none was. */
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
  /** Number of children ever created, and so the number of the next sequential one. */
  creations = 0;
  /** Past `maxSequence` the counter goes on from -2^31, but only as long as the transaction `zxid` is in flight. */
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
   * The stat for clients. As in ZooKeeper, `cversion` counts creations and deletions of children though only the creations are kept, and
   * containers and TTL nodes have no owner.
   */
  stat(): Stat {
    const numChildren = this.children.size;
    return {
      czxid: this.czxid,
      mzxid: this.mzxid,
      ctime: this.ctime,
      mtime: this.mtime,
      version: this.version,
      cversion: (this.creations * 2 - numChildren) | 0,
      aversion: this.aversion,
      ephemeralOwner: this.lifetime.kind === "ephemeral" ? this.lifetime.sessionId : 0n,
      dataLength: this.data?.length ?? 0,
      numChildren,
      pzxid: this.pzxid,
    };
  }
}
