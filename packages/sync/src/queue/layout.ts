import {
  type Acl,
  type CallOptions,
  type CreateOptions,
  NodeExistsError,
  type Session,
  type Stat,
  UnsupportedError,
} from "@quorate/core";
import { catchNoAuth, joinPath } from "@quorate/core/internal";

/** The paths of a queue's znodes. */
export class Layout {
  readonly root: string;
  /** The directory of the items, one znode each. Its version counts retries: see `countRemovedItems()`. */
  readonly items: string;
  /** The directory of the claims: one ephemeral znode for each item that a consumer holds, under the item's name. */
  readonly claims: string;
  /** The directory of dead-lettered items. */
  readonly failed: string;
  /** The reasons and keys of dead letters, each under its item's token. */
  readonly details: string;
  /** The keys that are taken, and the records of their items: see `keys.ts`. */
  readonly keys: string;
  /** The wait queue of producers that are blocked by `maxItems`. */
  readonly waiting: string;
  /** The directory of the markers of producers with `maxItems`. Its version counts their transactions. */
  readonly capacity: string;
  /** The ACL of every znode that the queue creates. Undefined means the client's default ACL. */
  readonly acl: readonly Acl[] | undefined;

  constructor(root: string, acl?: readonly Acl[]) {
    this.root = root;
    this.acl = acl;
    this.items = joinPath(root, "items");
    this.claims = joinPath(root, "claims");
    this.failed = joinPath(root, "failed");
    this.details = joinPath(root, "details");
    this.keys = joinPath(root, "keys");
    this.waiting = joinPath(root, "waiting");
    this.capacity = joinPath(root, "capacity");
  }

  /** Creates a missing directory and its parents, as containers if the servers support them. */
  ensure(session: Session, directory: string, options?: CallOptions): Promise<void> {
    return makeDirectory(session, directory, { ...options, acl: this.acl });
  }

  /** The stat of a directory, which is created if it is missing. Undefined without read permission for it. */
  async statOf(session: Session, directory: string): Promise<Stat | undefined> {
    for (;;) {
      const stat = await catchNoAuth(session.exists(directory));
      if (stat !== undefined) return stat === "unreadable" ? undefined : stat;
      await this.ensure(session, directory);
    }
  }
}

/**
 * A queue's progress, from the stat of `items`. `cversion` counts creations and deletions, as an int32 that wraps.
 * A retry recreates its item and sets `items`, so `version` takes it out of the count. Only a retry should set `items`:
 * any other set looks like progress, as that of `QueueClock` at a hard quota does.
 *
 * @internal
 */
export function countRemovedItems({ cversion, numChildren, version }: Stat): number {
  return (cversion - numChildren - 2 * version) >>> 1;
}

async function makeDirectory(
  session: Session,
  path: string,
  options: CreateOptions,
  // The root is the chroot, which must stay.
  isContainer = path !== "/",
): Promise<void> {
  try {
    await session.create(
      path,
      null,
      isContainer ? { ...options, mode: "container", parents: "container" } : { ...options, parents: true },
    );
  } catch (error) {
    if (isContainer && error instanceof UnsupportedError) await makeDirectory(session, path, options, false);
    else if (!(error instanceof NodeExistsError)) throw error;
  }
}
