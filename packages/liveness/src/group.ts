import {
  type CacheChange,
  type CachedNode,
  type Client,
  type Data,
  InvalidArgumentError,
  NoAuthError,
  type Stat,
} from "@quorate/core";
import {
  callOptionNames,
  checkClient,
  checkOptions,
  joinPath,
  keepOptions,
  nodeName,
  signalOptionNames,
  stoppable,
  unknownStat,
  validatePath,
} from "@quorate/core/internal";
import { type CallOptions, EphemeralNode, ignoreNoNode, type KeepOptions, withDeadline } from "@quorate/core/recipe";

/** The members of a group: the children of one znode. The layout is that of Curator's `GroupMember`: `<path>/<id>`, ephemeral. */
export class Group {
  /** The group's directory. Made when a member joins, as a container if the servers support containers. */
  readonly path: string;
  readonly #client: Client;

  /** @throws InvalidArgumentError on a bad path */
  constructor(client: Client, path: string) {
    checkClient(client, { op: "new Group", path });
    validatePath(path, "group");
    this.path = path;
    this.#client = client;
  }

  /**
   * Joins under this id and stays in, over lost sessions and deletions, until the returned node is closed. Its `isPresent` tells whether this
   * member is really in. Replaces a member with the same id.
   *
   * @param id one component of a path
   * @throws InvalidArgumentError; as `EphemeralNode.keep()`
   */
  async join(id: string, data: Data = null, options: KeepOptions = {}): Promise<EphemeralNode> {
    if (typeof id !== "string" || id === "" || id.includes("/")) {
      throw new InvalidArgumentError(`member id ${JSON.stringify(id)} is not one component of a path`, {
        op: "join",
        path: this.path,
      });
    }
    checkOptions(options, keepOptions, { op: "join", path: this.path });
    return EphemeralNode.keep(this.#client, joinPath(this.path, id), data, options);
  }

  /**
   * The members after a plain `sync()`, the oldest member first. It includes members whose znode may not be read, marked
   * `unreadable`.
   *
   * @throws NoAuthError if the directory may not be read; TimeoutError, AbortedError; ClosedError
   */
  members(callOptions: CallOptions = {}): Promise<Member[]> {
    return withDeadline(callOptions, { op: "members", path: this.path, options: callOptionNames }, async (inner) => {
      // The connected server may lag behind: without this, the list might miss a member that just joined.
      await this.#client.sync(this.path, inner);
      const names = (await ignoreNoNode(this.#client.children(this.path, inner))) ?? [];
      const members = await Promise.all(names.map((id) => this.#member(id, inner)));
      return members.filter((member) => member !== undefined).sort(bySeniority);
    });
  }

  /**
   * Follows the members: gives a snapshot, then changes. A slow reader gets the changes of one member merged. After a time without a connection,
   * it gives the changes that it missed. Members need not be readable: the directory lists them. Finishes when `signal` aborts or the client is
   * closed.
   *
   * @throws NoAuthError, from the iteration, if the directory may not be read
   */
  watch(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<GroupEvent, void, undefined> {
    checkOptions(options, signalOptionNames, { op: "watch", path: this.path });
    return stoppable(options.signal, (signal) => this.#watch(signal));
  }

  async *#watch(signal: AbortSignal): AsyncGenerator<GroupEvent, void, undefined> {
    await using cache = await this.#client.cache(this.path, { mode: "children", unreadable: true, signal });
    const changes = cache.changes({ signal });
    const members = [...cache.entries()].map(([, node]) => memberOf(node));
    yield { type: "snapshot", members: members.sort(bySeniority) };
    for await (const change of changes) yield* eventsOf(change);
  }

  async #member(id: string, callOptions: CallOptions): Promise<Member | undefined> {
    const path = joinPath(this.path, id);
    try {
      const node = await ignoreNoNode(this.#client.get(path, callOptions));
      return node && memberOf({ path, ...node });
    } catch (error) {
      if (error instanceof NoAuthError) return memberOf({ path, data: null, stat: unknownStat, unreadable: true });
      throw error;
    }
  }
}

/** A member as the servers know it. */
export interface Member {
  readonly id: string;
  /** The data that it joined with, or set last. Treat it as read-only. */
  readonly data: Uint8Array | null;
  readonly stat: Stat;
  /**
   * Set if this client may not read the member's znode: only the list shows that it is in. Data and stat are from the last read. If no read ever
   * succeeded, there is no data, and every number of the stat is -1.
   */
  readonly unreadable?: true;
}

/**
 * - `snapshot`: the members; the first event.
 * - `joined`, `left`: a member that went and came again gives `left`, then `joined`, even if nobody saw it go.
 * - `updated`: the member's data changed.
 */
export type GroupEvent =
  | { readonly type: "snapshot"; readonly members: readonly Member[] }
  | { readonly type: "joined"; readonly member: Member }
  | { readonly type: "updated"; readonly member: Member; readonly before: Member }
  | { readonly type: "left"; readonly member: Member };

export function memberOf({ path, data, stat, unreadable }: CachedNode): Member {
  return { id: nodeName(path), data, stat, ...(unreadable === true && { unreadable }) };
}

/** Sorts the oldest member first, and members of unknown age last. */
export function bySeniority(a: Member, b: Member): number {
  const [one, other] = [a.stat.czxid, b.stat.czxid];
  if (one === other) return a.id < b.id ? -1 : 1;
  return other === unknown || (one !== unknown && one < other) ? -1 : 1;
}

/** Whether these are states of one znode, as far as is known. */
function isSameMember(a: Member, b: Member): boolean {
  return a.stat.czxid === b.stat.czxid || a.stat.czxid === unknown || b.stat.czxid === unknown;
}

const unknown = -1n;

/** The events that a change in the group's directory means for its members. */
export function eventsOf(change: CacheChange): GroupEvent[] {
  const member = memberOf(change.node);
  if (change.type === "added") return [{ type: "joined", member }];
  if (change.type === "removed") return [{ type: "left", member }];
  const before = memberOf(change.before);
  if (!isSameMember(before, member)) {
    return [
      { type: "left", member: before },
      { type: "joined", member },
    ];
  }
  // A refresh of a TTL node writes the same data again.
  return isSame(before.data, member.data) ? [] : [{ type: "updated", member, before }];
}

function isSame(a: Uint8Array | null, b: Uint8Array | null): boolean {
  return a === null || b === null ? a === b : Buffer.from(a).equals(b);
}
