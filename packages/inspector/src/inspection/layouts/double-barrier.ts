import type { CachedNode } from "@quorate/core";
import { fieldsOf, joinPath, nodeName, parentPath } from "@quorate/core/internal";
import type { DoubleBarrierItem, Participant } from "../../view.ts";
import { type Fields, fieldsIn, isCount } from "./json-fields.ts";
import type { Layout, ZnodeTree } from "./layout.ts";
import { listParticipants, omittedCount, participantOf, truncate } from "./participant.ts";

/** The znode that exists while a round is in progress. */
export const readyName = "ready";

/** Members are named by a UUID. kazoo omits the hyphens. */
export function isMemberName(name: string): boolean {
  return /^[\da-f]{8}(-?[\da-f]{4}){4}[\da-f]{8}$/.test(name);
}

/** Double barriers of `@quorate/sync`, and those of Apache Curator during a round. */
export const doubleBarrierLayout: Layout<DoubleBarrierItem> = {
  kind: "double-barrier",

  itemPathsOf(znode) {
    const name = nodeName(znode.path);
    if (name === readyName || (znode.stat.ephemeralOwner !== 0n && isMemberName(name))) return [parentPath(znode.path)];
    return lastEndingIn(znode) === undefined ? [] : [znode.path];
  },

  itemAt(path, tree) {
    if (!isDoubleBarrier(path, tree)) return undefined;
    const members = membersAt(path, tree).sort((a, b) => (a.stat.czxid < b.stat.czxid ? -1 : 1));
    const ready = tree.get(joinPath(path, readyName));
    const roster = rosterIn(ready);
    // Curator keeps no roster, and lets every member pass while `ready` exists.
    const hasEntered = (name: string): boolean =>
      roster === undefined
        ? ready !== undefined
        : Object.hasOwn(roster.members, name) || Object.hasOwn(roster.guests, name);
    const staying = members.filter((znode) => roster?.left.has(nodeName(znode.path)) !== true);
    const inside = staying.filter((znode) => hasEntered(nodeName(znode.path)));
    const waiting = staying.filter((znode) => !hasEntered(nodeName(znode.path)));
    const size = roster?.size ?? members.map((znode) => fieldsIn(znode)["barrierSize"]).find(isCount);
    const lost =
      roster === undefined
        ? Object.values(ready === undefined ? fieldsOf(lastEndingIn(tree.get(path))?.["lost"]) : {})
        : lostOf(roster, members);
    return {
      item: {
        kind: "double-barrier",
        path,
        ...(size !== undefined && { size }),
        inside: listParticipants(inside, memberOf),
        waiting: listParticipants(waiting, memberOf),
        ...omittedCount(inside, waiting),
        counts: { inside: inside.length, waiting: waiting.length, left: roster?.left.size ?? 0 },
        lost: listParticipants(lost, (id) => (typeof id === "string" ? truncate(id) : undefined)),
      },
    };
  },
};

/** Members that are named by UUIDs prove nothing: those of a group may be too. */
export function isDoubleBarrier(path: string, tree: ZnodeTree): boolean {
  const ready = tree.get(joinPath(path, readyName));
  if (rosterIn(ready) !== undefined || lastEndingIn(tree.get(path)) !== undefined) return true;
  const members = membersAt(path, tree);
  if (members.some((znode) => isCount(fieldsIn(znode)["barrierSize"]))) return true;
  return ready?.stat.ephemeralOwner === 0n && members.length > 0 && members.length === tree.children(path).length - 1;
}

function membersAt(path: string, tree: ZnodeTree): CachedNode[] {
  return tree
    .children(path)
    .filter(isMemberName)
    .flatMap((name) => tree.get(joinPath(path, name)) ?? [])
    .filter(({ stat }) => stat.ephemeralOwner !== 0n);
}

function memberOf(znode: CachedNode): Participant {
  const { id, host } = fieldsIn(znode);
  return typeof id === "string" && typeof host === "string" ? participantOf(znode, id, host) : participantOf(znode);
}

/** The round in progress. `members` and `guests` map znode names to ids. */
interface Roster {
  readonly size: number;
  readonly members: Fields;
  readonly guests: Fields;
  readonly left: ReadonlySet<unknown>;
}

function rosterIn(ready: CachedNode | undefined): Roster | undefined {
  const { round, size, members, guests, left } = fieldsIn(ready);
  if (typeof round !== "string" || !isCount(size) || !Array.isArray(left)) return undefined;
  return { size, members: fieldsOf(members), guests: fieldsOf(guests), left: new Set(left) };
}

/** The ids of the members whose znodes disappeared before they left. */
function lostOf({ members, left }: Roster, present: readonly CachedNode[]): readonly unknown[] {
  const names = new Set(present.map(({ path }) => nodeName(path)));
  return Object.entries(members).flatMap(([name, id]) => (names.has(name) || left.has(name) ? [] : [id]));
}

function lastEndingIn(directory: CachedNode | undefined): Fields | undefined {
  // Every znode is checked, so others are not parsed.
  if (Buffer.from(directory?.data?.subarray(0, 11) ?? []).toString() !== '{"endings":') return undefined;
  const { endings } = fieldsIn(directory);
  const last = fieldsOf(Array.isArray(endings) ? endings[0] : undefined);
  return typeof last["round"] === "string" && isCount(last["size"]) ? last : undefined;
}
