import type { CachedNode } from "@quorate/core";
import { hex, nodeName } from "@quorate/core/internal";
import type { Participant } from "../../view.ts";

/** The maximum number of participants in one list. Thousands would bloat every update without being useful. */
export const maxParticipants = 500;

/** Longer strings from znodes, such as ids, are truncated. */
const maxTextLength = 500;

/** The participant that owns a znode, with the id that its recipe has stored. */
export function participantOf(znode: CachedNode, id?: string, host?: string): Participant {
  const { path, stat, unreadable } = znode;
  return {
    path,
    id: truncate(id || nodeName(path)),
    ...(host !== undefined && { host: truncate(host) }),
    sinceMs: Number(stat.ctime),
    session: hex(stat.ephemeralOwner),
    ...(unreadable === true && { unreadable }),
  };
}

/**
 * Distinguishes a participant from an earlier one at the same path: sequence numbers restart when the parent is
 * recreated.
 */
export function identityOf({ path, session, sinceMs }: Participant): string {
  return `${session} ${sinceMs} ${path}`;
}

export function decodeText(data: Uint8Array | null): string {
  return truncate(Buffer.from(data ?? []).toString("utf8"));
}

export function truncate(text: string): string {
  return text.length <= maxTextLength ? text : `${text.slice(0, maxTextLength)}...`;
}

/** The number of participants omitted from the lists, as a `more` field. Empty if none are omitted. */
export function omittedCount(...lists: readonly (readonly unknown[])[]): { readonly more?: number } {
  const more = lists.reduce((sum, { length }) => sum + Math.max(0, length - maxParticipants), 0);
  return more === 0 ? {} : { more };
}

/** Maps the first 500 elements of a list to participants. */
export function listParticipants<From, One>(
  list: readonly From[],
  make: (from: From) => One | undefined,
): readonly One[] {
  return list
    .slice(0, maxParticipants)
    .map(make)
    .filter((one) => one !== undefined);
}
