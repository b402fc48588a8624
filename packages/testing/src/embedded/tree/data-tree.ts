import type { Acl } from "@quorate/protocol";
import { configAcl, openAcl } from "../acl/access-control.ts";
import type { KeeperTraits } from "../version.ts";
import { LifetimeIndex } from "./lifetime-index.ts";
import { nameOf, parentOf } from "./paths.ts";
import { Quotas, type Usage } from "./quotas.ts";
import { persistent, type Transaction, Znode, type ZnodeContent } from "./znode.ts";

/** A change of a znode, for the watches. */
export interface TreeChange {
  readonly type: "created" | "deleted" | "dataChanged";
  readonly path: string;
  /** The znode's ACL. Clients without read permission are not notified. */
  readonly acl: readonly Acl[];
  readonly parentAcl: readonly Acl[];
  /** For a create, the path in the request, without the sequence number. */
  readonly requestedPath?: string;
}

const configPath = "/zookeeper/config";
/** These paths exist even on an empty server, and cannot be deleted. */
const commonPaths: readonly string[] = ["/", "/zookeeper", "/zookeeper/quota"];
const beginning: Transaction = { zxid: 0n, time: 0n };

interface TreeOptions {
  readonly hasConfig?: boolean;
  readonly sequenceSticks?: boolean;
  readonly keeper?: KeeperTraits | undefined;
}

/**
 * The znodes, with their indexes and quota usage. The tree does not check permissions or versions, and knows no
 * clients.
 */
export class DataTree {
  readonly #nodes = new Map<string, Znode>();
  readonly #onChange: (change: TreeChange) => void;
  readonly #systemPaths: ReadonlySet<string>;
  readonly lifetimes: LifetimeIndex = new LifetimeIndex();
  readonly quotas: Quotas = new Quotas(this.#nodes);
  readonly #sequenceSticks: boolean;
  readonly #keeper: KeeperTraits | undefined;
  /** The undo log of the current transaction; undefined outside a transaction. */
  #undo: (() => void)[] | undefined;
  #uncommitted: (readonly [TreeChange, Usage])[] = [];

  constructor(
    onChange: (change: TreeChange) => void,
    { hasConfig = true, sequenceSticks = true, keeper }: TreeOptions = {},
  ) {
    this.#keeper = keeper;
    this.#sequenceSticks = sequenceSticks;
    this.#onChange = onChange;
    this.#systemPaths = new Set(
      keeper?.systemZnodes.keys() ?? (hasConfig ? [...commonPaths, configPath] : commonPaths),
    );
    this.reset();
  }

  get nodes(): ReadonlyMap<string, Znode> {
    return this.#nodes;
  }

  /** ZooKeeper treats the empty path as the root. */
  get(path: string): Znode | undefined {
    return this.#nodes.get(path === "" ? "/" : path);
  }

  isSystemPath(path: string): boolean {
    return this.#systemPaths.has(path);
  }

  /** The parent has to exist, and the path must not. */
  create(path: string, content: ZnodeContent, transaction: Transaction, requestedPath: string = path): Znode {
    const node = new Znode({ ...content, data: this.#stored(content.data) }, transaction);
    const parent = this.#existing(parentOf(path));
    const { pzxid, creations, overflow } = parent;
    this.#insert(path, node, parent);
    const next = (parent.nextSequence(transaction) + 1) | 0;
    if (this.#sequenceSticks && next <= creations) {
      // If the counter does not grow, the server treats the transaction as replayed and keeps the parent's stat
      // (ZOOKEEPER-3249).
      parent.overflow = { next, zxid: transaction.zxid };
    } else {
      parent.creations = next;
      parent.pzxid = transaction.zxid;
    }
    this.#undo?.push(() => {
      this.#remove(path, node, parent);
      Object.assign(parent, { pzxid, creations, overflow });
    });
    this.#changed(
      { type: "created", path, requestedPath, acl: node.acl, parentAcl: parent.acl },
      { count: 1, bytes: sizeOf(node) },
    );
    return node;
  }

  delete(path: string, { zxid }: Transaction): void {
    const node = this.#existing(path);
    const parent = this.#existing(parentOf(path));
    const { pzxid } = parent;
    this.#remove(path, node, parent);
    // In Keeper, only a create changes the parent's pzxid.
    if (this.#keeper === undefined) parent.pzxid = zxid;
    this.#undo?.push(() => {
      this.#insert(path, node, parent);
      parent.pzxid = pzxid;
    });
    this.#changed({ type: "deleted", path, acl: node.acl, parentAcl: parent.acl }, { count: -1, bytes: -sizeOf(node) });
  }

  setData(path: string, data: Uint8Array | null, { zxid, time }: Transaction): Znode {
    const node = this.#existing(path);
    const before = { data: node.data, version: node.version, mzxid: node.mzxid, mtime: node.mtime };
    node.data = this.#stored(data);
    node.version = (node.version + 1) | 0;
    node.mzxid = zxid;
    node.mtime = time;
    this.#undo?.push(() => Object.assign(node, before));
    if (this.#keeper !== undefined && path !== "/") {
      const parent = this.#existing(parentOf(path));
      parent.childUpdates++;
      this.#undo?.push(() => parent.childUpdates--);
    }
    const bytes = sizeOf(node) - sizeOf(before);
    this.#changed({ type: "dataChanged", path, acl: node.acl, parentAcl: node.acl }, { count: 0, bytes });
    return node;
  }

  setAcl(path: string, acl: readonly Acl[]): Znode {
    const node = this.#existing(path);
    node.acl = acl;
    node.aversion = (node.aversion + 1) | 0;
    return node;
  }

  /** Sets the number of the next sequential child. Does nothing if the znode does not exist. */
  setSequenceCounter(path: string, next: number): void {
    const node = this.get(path);
    if (node !== undefined) Object.assign(node, { creations: next, overflow: undefined });
  }

  /** Rolls back all changes if `change` throws. Watches trigger only after it succeeds. */
  atomically<T>(change: () => T): T {
    const undo: (() => void)[] = [];
    this.#undo = undo;
    try {
      const result = change();
      this.#undo = undefined;
      const changes = this.#uncommitted;
      this.#uncommitted = [];
      for (const [seen, usage] of changes) this.#changed(seen, usage);
      return result;
    } catch (error) {
      for (const step of undo.toReversed()) step();
      throw error;
    } finally {
      this.#undo = undefined;
      this.#uncommitted = [];
    }
  }

  /** Resets the tree to that of a new server, without triggering watches. */
  reset(): void {
    this.#nodes.clear();
    this.lifetimes.clear();
    const add = (path: string, acl: readonly Acl[], data: Uint8Array | null): void => {
      const node = new Znode({ data, acl, lifetime: persistent }, beginning);
      this.#nodes.set(path, node);
      if (path !== "/") this.#existing(parentOf(path)).addChild(nameOf(path));
    };
    for (const path of this.#systemPaths)
      add(path, path === configPath ? configAcl : openAcl, this.#keeper?.systemZnodes.get(path) ?? new Uint8Array(0));
    const config = this.#nodes.get(configPath);
    if (config !== undefined) config.aversion = -1;
  }

  /** Replaces all znodes, and triggers watches for the differences. */
  replace(znodes: ReadonlyMap<string, Znode>): void {
    const before = new Map(this.#nodes);
    this.reset();
    for (const [path, node] of znodes) {
      this.#nodes.set(path, node);
      this.lifetimes.add(path, node);
    }
    for (const path of this.#systemPaths) if (path !== "/") this.#existing(parentOf(path)).addChild(nameOf(path));
    for (const change of differences(before, this.#nodes)) this.#onChange(change);
  }

  /** Keeper does not distinguish null data from empty data. */
  #stored(data: Uint8Array | null): Uint8Array | null {
    return data === null && this.#keeper !== undefined ? new Uint8Array(0) : data;
  }

  #existing(path: string): Znode {
    const node = this.#nodes.get(path);
    if (node === undefined) throw new Error(`no znode at ${path}`);
    return node;
  }

  #insert(path: string, node: Znode, parent: Znode): void {
    this.#nodes.set(path, node);
    parent.addChild(nameOf(path));
    this.lifetimes.add(path, node);
  }

  #remove(path: string, node: Znode, parent: Znode): void {
    this.#nodes.delete(path);
    parent.removeChild(nameOf(path));
    this.lifetimes.remove(path, node);
  }

  #changed(change: TreeChange, usage: Usage): void {
    if (this.#undo !== undefined) return void this.#uncommitted.push([change, usage]);
    this.quotas.record(change.path, usage);
    this.#onChange(change);
  }
}

function sizeOf({ data }: Pick<Znode, "data">): number {
  return data?.length ?? 0;
}

type Znodes = ReadonlyMap<string, Znode>;

/** The changes between two states of a tree: first the deletions, deepest first, then the rest. */
function* differences(before: Znodes, after: Znodes): Generator<TreeChange> {
  const gone = [...before.keys()].filter((path) => !after.has(path)).sort((a, b) => b.length - a.length);
  for (const path of gone) yield changeOf("deleted", path, before);
  for (const [path, node] of after) {
    const old = before.get(path);
    if (old === undefined) yield changeOf("created", path, after);
    else if (old.czxid !== node.czxid || old.mzxid !== node.mzxid) yield changeOf("dataChanged", path, after);
  }
}

function changeOf(type: TreeChange["type"], path: string, znodes: Znodes): TreeChange {
  const aclOf = (of: string): TreeChange["acl"] => znodes.get(of)?.acl ?? openAcl;
  return { type, path, acl: aclOf(path), parentAcl: aclOf(parentOf(path)) };
}
