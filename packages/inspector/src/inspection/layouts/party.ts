import type { CachedNode } from "@quorate/core";
import { hex, nodeName } from "@quorate/core/internal";
import type { Party } from "../../view.ts";

/** The most parties in one list. A crowd of thousands would make each message long, and nobody reads their names. */
const maxParties = 500;

/** Longer texts from znodes are cut, such as ids. */
const maxTextLength = 500;

/** The party behind a znode, with the name that its recipe has stored. */
export function partyOf(znode: CachedNode, id?: string, host?: string): Party {
  const { path, stat, unreadable } = znode;
  return {
    path,
    id: shortened(id || nodeName(path)),
    ...(host !== undefined && { host: shortened(host) }),
    sinceMs: Number(stat.ctime),
    session: hex(stat.ephemeralOwner),
    ...(unreadable === true && { unreadable }),
  };
}

/** Tells a party from an earlier one at the same path: sequence numbers restart in a recreated directory. */
export function identityOf({ path, session, sinceMs }: Party): string {
  return `${session} ${sinceMs} ${path}`;
}

export function textIn(data: Uint8Array | null): string {
  return shortened(Buffer.from(data ?? []).toString("utf8"));
}

export function shortened(text: string): string {
  return text.length <= maxTextLength ? text : `${text.slice(0, maxTextLength)}...`;
}

/** Adds the number of parties that are left out of the lists, if there are any. */
export function moreThan(...lists: readonly (readonly unknown[])[]): { readonly more?: number } {
  const more = lists.reduce((sum, { length }) => sum + Math.max(0, length - maxParties), 0);
  return more === 0 ? {} : { more };
}

/** Makes parties of the first ones in a list. */
export function shownParties<From, One>(list: readonly From[], make: (from: From) => One | undefined): readonly One[] {
  return list
    .slice(0, maxParties)
    .map(make)
    .filter((one) => one !== undefined);
}
