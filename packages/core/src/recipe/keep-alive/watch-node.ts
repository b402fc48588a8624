import type { Stat } from "@quorate/protocol";
import { catchNoAuth, ignoreNoNode } from "../../errors/server-errors.ts";
import { type Session } from "../../session/session.ts";
import { nodeName, parentPath } from "../../znode/path.ts";
import { pollWhileWaiting, watchOnce } from "../deletion-watch.ts";

export interface WatchedNode {
  isSame(stat: Stat): boolean;
  /** Whether the session created the znode, and so most likely has read permission. */
  readonly isOwn: boolean;
  /** Called with the znode's stat. Must not reject. */
  readEdit?(stat: Stat): Promise<unknown>;
  /** Called as soon as the znode's data changes. Must not reject. */
  readEditAfterEvent?(): Promise<void>;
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
    if (type === "dataChanged") void watched.readEditAfterEvent?.();
    changed();
  });
  const cancels = [node.cancel];
  const isListed = async (): Promise<boolean> => {
    const list = watchOnce(session, { kind: "children", path: parentPath(path) }, changed);
    cancels.push(list.cancel);
    return (await list.reply).children.includes(nodeName(path));
  };
  /** A watch on the parent fires for each sibling, so only an unreadable occupant gets one. */
  const isStillOccupied = async ({ numChildren, dataLength }: Stat): Promise<boolean> => {
    // Either read proves the read permission, so this takes the smaller one. A name has about 40 bytes.
    const read = watchOnce(session, { kind: numChildren * 40 <= dataLength ? "children" : "data", path }, changed);
    cancels.push(read.cancel);
    const found = await catchNoAuth(ignoreNoNode(read.reply));
    // Some servers report that an unreadable znode exists, but not its deletion.
    if (found === "unreadable") return (await catchNoAuth(isListed())) !== false;
    if (found === undefined || !watched.isSame(found.stat)) return false;
    // No event reports that the znode becomes unreadable.
    const compare = (stat: Stat | undefined): void => {
      if (stat?.czxid !== found.stat.czxid || stat.aversion !== found.stat.aversion) changed();
    };
    cancels.push(pollWhileWaiting(session, () => void session.exists(path).then(compare, changed)));
    return true;
  };
  const exists = async (): Promise<boolean> => {
    const found = await catchNoAuth(node.reply);
    if (found === "unreadable") return isListed();
    if (found === undefined || !watched.isSame(found.stat)) return false;
    await watched.readEdit?.(found.stat);
    return watched.isOwn || isStillOccupied(found.stat);
  };
  return {
    exists: exists(),
    cancel: () => {
      for (const cancel of cancels) cancel();
    },
  };
}
