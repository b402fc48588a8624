import type { Stat } from "@quorate/protocol";
import type { Session } from "../../../session/session.ts";
import { sessionLocal } from "../../../session/session-local.ts";

/** The number of a directory's descendants, and its children just before and after. */
export interface Count {
  readonly before: readonly string[];
  readonly count: number;
  readonly after: readonly string[];
  /** The number of children of those `nested` znodes whose children did not change during the count. */
  readonly nestedChildren: number;
}

const lastCountOf = sessionLocal((): { done?: Promise<unknown> } => ({}));

/**
 * The server's count includes unlisted znodes, because it searches the paths of its whole tree. That takes long in a
 * large tree, so a session sends one count at a time, and its other requests go in between.
 */
export function countBetweenListings(
  session: Session,
  directory: string,
  nested: readonly string[] = [],
): Promise<Count> {
  const last = lastCountOf(session);
  const counting = Promise.resolve(last.done).then(async () => {
    const list = (): Promise<string[]> => session.children(directory);
    const readStats = (): Promise<(Stat | undefined)[]> => Promise.all(nested.map((path) => session.exists(path)));
    const [before, statsBefore, count, statsAfter, after] = await Promise.all([
      list(),
      readStats(),
      session.countDescendants(directory),
      readStats(),
      list(),
    ]);
    const unchanged = statsBefore.filter((stat, index) => stat?.pzxid === statsAfter[index]?.pzxid);
    return { before, count, after, nestedChildren: unchanged.reduce((sum, stat) => sum + (stat?.numChildren ?? 0), 0) };
  });
  last.done = counting.then(
    () => {},
    () => {},
  );
  return counting;
}

export function countCommon(a: readonly string[], b: readonly string[]): number {
  const inA = new Set(a);
  return b.filter((item) => inA.has(item)).length;
}
