import type { Stat } from "@quorate/protocol";
import { NoAuthError } from "../../errors/server-errors.ts";
import { type Session } from "../../session/session.ts";
import { nodeName, parentPath } from "../../znode/path.ts";
import { watchOnce } from "../deletion-watch.ts";

export interface WatchedNode {
  isSame(stat: Stat): boolean;
  /** Whether the session created the znode, and so most likely has read permission. */
  readonly isOwn: boolean;
  /** Called with the znode's stat, and without one as soon as its data changes. Must not reject. */
  readEdit?(stat?: Stat): Promise<unknown>;
}

export interface ExistenceWatch {
  /** Rejects if a read fails. */
  readonly exists: Promise<boolean>;
  cancel(): void;
}

/**
 * Reports whether this znode is at the path, and calls `changed` at least once when that may have changed. The server
 * sends no events for a znode that the session cannot read, so in that case this watches the parent's children.
 */
export function watchExistence(
  session: Session,
  path: string,
  watched: WatchedNode,
  changed: () => void,
): ExistenceWatch {
  const node = watchOnce(session, { kind: "exists", path }, ({ type }) => {
    if (type === "dataChanged") void watched.readEdit?.();
    changed();
  });
  const cancels = [node.cancel];
  const isListed = async (): Promise<boolean> => {
    const list = watchOnce(session, { kind: "children", path: parentPath(path) }, changed);
    cancels.push(list.cancel);
    return (await list.reply).children.includes(nodeName(path));
  };
  const exists = async (): Promise<boolean> => {
    try {
      const found = await node.reply;
      if (found === undefined || !watched.isSame(found.stat)) return false;
      await watched.readEdit?.(found.stat);
    } catch (error) {
      if (error instanceof NoAuthError) return isListed();
      throw error;
    }
    // Some servers report that an unreadable znode exists, but not its deletion.
    return (
      watched.isOwn ||
      isListed().catch((error: unknown) => {
        if (error instanceof NoAuthError) return true;
        throw error;
      })
    );
  };
  return {
    exists: exists(),
    cancel: () => {
      for (const cancel of cancels) cancel();
    },
  };
}
