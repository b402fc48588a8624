import type { JSX } from "preact";
import type { Participant, ShardsItem } from "../../view.ts";
import { counted } from "../format.ts";
import { ParticipantChip } from "../parts.tsx";

/** Above this count, shards are shown as ranges. */
const maxCells = 64;

/** The shards of each member. */
export function ShardsRow({ item }: { readonly item: ShardsItem }): JSX.Element {
  const { count, owners, members } = item;
  const shards = Array.from({ length: count }, (_, shard) => shard);
  const byOwner = Map.groupBy(shards, (shard) => owners[shard] && keyOf(owners[shard]));
  const without = byOwner.get(undefined) ?? [];
  const known = new Set(members.map(keyOf));
  // An owner that is leaving may no longer be a member.
  const leaving = Object.values(owners).filter((owner) => !known.has(keyOf(owner)) && known.add(keyOf(owner)));
  const rows = [...members, ...leaving];
  const oldestFirst = rows.toSorted((a, b) => a.sinceMs - b.sinceMs);
  const newestSessionById = new Map(oldestFirst.map(({ id, session }) => [id, session]));
  return (
    <ul class="shards">
      {rows.map((member) => (
        <Owner
          key={member.path}
          member={member}
          isOld={member.session !== newestSessionById.get(member.id)}
          shards={byOwner.get(keyOf(member)) ?? []}
          isLarge={count > maxCells}
        />
      ))}
      {without.length > 0 && (
        <li>
          <span class="trouble">unassigned</span>
          <Shards of={without} isLarge={count > maxCells} />
        </li>
      )}
    </ul>
  );
}

/** A restarted member has the id of its predecessor, whose session may not have expired yet. */
function keyOf({ session, id }: Participant): string {
  return `${session} ${id}`;
}

interface OwnerProps {
  readonly member: Participant;
  /** Whether a member with the same id has joined later, in another session. */
  readonly isOld: boolean;
  readonly shards: readonly number[];
  readonly isLarge: boolean;
}

function Owner({ member, isOld, shards, isLarge }: OwnerProps): JSX.Element {
  return (
    <li>
      <ParticipantChip participant={member} as={shards.length === 0 ? "waits" : "holds"}>
        <span class="age">
          {isOld && "old session, "}
          {counted(shards.length, "shard")}
        </span>
      </ParticipantChip>
      <Shards of={shards} isLarge={isLarge} />
    </li>
  );
}

function Shards({ of, isLarge }: { readonly of: readonly number[]; readonly isLarge: boolean }): JSX.Element {
  if (isLarge) return <span class="muted">{rangesOf(of)}</span>;
  return (
    <span class="cells">
      {of.map((shard) => (
        <span key={shard}>{shard}</span>
      ))}
    </span>
  );
}

/** Formats shards as ranges, such as `0-4, 7`. */
function rangesOf(shards: readonly number[]): string {
  const ranges: [number, number][] = [];
  for (const shard of shards) {
    const last = ranges.at(-1);
    if (last !== undefined && last[1] === shard - 1) last[1] = shard;
    else ranges.push([shard, shard]);
  }
  return ranges.map(([from, to]) => (from === to ? `${from}` : `${from}-${to}`)).join(", ");
}
