import type { CachedNode } from "@quorate/core";
import { joinPath, nodeName, parentPath } from "@quorate/core/internal";
import type { GroupItem, Participant } from "../../view.ts";
import { isDoubleBarrier, isMemberName, readyName } from "./double-barrier.ts";
import type { Layout } from "./layout.ts";
import { memoize } from "./memoize.ts";
import { decodeText, listParticipants, omittedCount, participantOf } from "./participant.ts";

/**
 * Groups of `@quorate/liveness`, and all other ephemeral znodes: those of Curator's `GroupMember` and `PersistentNode`,
 * of kazoo's `Party` and of other programs.
 *
 * @param isInOtherLayout whether a znode belongs to another layout
 */
export function groupLayout(isInOtherLayout: (znode: CachedNode) => boolean): Layout<GroupItem> {
  const isInNoOtherLayout = memoize((znode) => !isInOtherLayout(znode));
  const isMember = (znode: CachedNode): boolean => isEphemeral(znode) && isInNoOtherLayout(znode);
  return {
    kind: "group",

    itemPathsOf: (znode) =>
      // `ready` can show that the members belong to a double barrier.
      isMember(znode) || nodeName(znode.path) === readyName ? [parentPath(znode.path)] : [],

    itemAt(path, tree) {
      const isBarrier = isDoubleBarrier(path, tree);
      const members = tree
        .children(path)
        .filter((name) => !(isBarrier && isMemberName(name)))
        .flatMap((name) => tree.get(joinPath(path, name)) ?? [])
        .filter(isMember)
        .sort((a, b) => (a.stat.czxid < b.stat.czxid ? -1 : 1));
      if (members.length === 0) return undefined;
      return {
        item: { kind: "group", path, members: listParticipants(members, memberOf), ...omittedCount(members) },
      };
    },
  };
}

/** The name of the znode is the member's id, except with kazoo's `Party`. */
function memberOf(znode: CachedNode): Participant {
  return participantOf(znode, znode.path.endsWith("__party__") ? decodeText(znode.data) : undefined);
}

function isEphemeral({ stat, unreadable }: CachedNode): boolean {
  return stat.ephemeralOwner !== 0n && unreadable !== true;
}
