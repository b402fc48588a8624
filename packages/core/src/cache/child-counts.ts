import type { Stat } from "@quorate/protocol";

/** The counts at the moment when a request was sent. */
export interface Mark {
  /** The number of `created` and `deleted` events. */
  readonly events: number;
  /** The number of the root's children that were reported as created, minus those reported as deleted. */
  readonly growth: number;
}

/**
 * Counts the events of one cache, so that a directory's stat shows whether it has changed without an event, as it does
 * when a child is unreadable. This saves listing it.
 */
export class ChildCounts {
  #events = 0;
  #growth = 0;
  /** The root's stat at its last listing or conclusive probe. */
  #root: { readonly stat: Stat; readonly sent: Mark } | undefined;

  get rootStat(): Stat | undefined {
    return this.#root?.stat;
  }

  count(type: "created" | "deleted", isChildOfRoot: boolean): void {
    this.#events++;
    if (isChildOfRoot) this.#growth += type === "created" ? 1 : -1;
  }

  mark(): Mark {
    return { events: this.#events, growth: this.#growth };
  }

  /** @param stat undefined if the root is missing or unreadable */
  recordRoot(stat: Stat | undefined, sent: Mark): void {
    this.#root = stat && { stat, sent };
  }

  /** Whether a directory certainly has other than its `known` children. Each event since `sent` may explain one. */
  differs({ numChildren }: Stat, known: number, sent: Mark): boolean {
    return Math.abs(numChildren - known) > this.#events - sent.events;
  }

  /** Whether the events since `sent` explain the root's number of children exactly. */
  explainsRoot({ numChildren }: Stat, known: number, sent: Mark): boolean {
    return numChildren - known === this.#growth - sent.growth;
  }

  /** Whether the root or its ACL was replaced, or its children have changed more often than events say. */
  hasRootChangedSilently({ czxid, aversion, cversion }: Stat): boolean {
    if (this.#root === undefined) return true;
    const { stat, sent } = this.#root;
    return czxid !== stat.czxid || aversion !== stat.aversion || cversion - stat.cversion > this.#events - sent.events;
  }
}

/** Whether a directory's ACL and list of children are the same in both stats. */
export function hasSameChildren(one: Stat, other: Stat): boolean {
  return (["ctime", "pzxid", "cversion", "aversion"] as const).every((field) => one[field] === other[field]);
}
