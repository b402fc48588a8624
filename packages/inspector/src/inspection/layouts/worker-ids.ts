import { joinPath, nodeName, parentPath } from "@quorate/core/internal";
import { sortContenders } from "@quorate/core/recipe";
import type { Participant, WorkerIdsItem } from "../../view.ts";
import type { Layout } from "./layout.ts";
import { decodeText, listParticipants, omittedCount, participantOf } from "./participant.ts";

/** The name of a holder, with its worker id, or of a waiter. */
const contender = /^_c_[\da-f-]{36}-(?:worker-(\d{1,10})|(?:count\d{1,10}-)?waiter)-(?:\d{10}|-\d{9,10})$/;

/** The leases of `WorkerId` in `@quorate/sync`. */
export const workerIdsLayout: Layout<WorkerIdsItem> = {
  kind: "worker-ids",

  itemPathsOf: ({ path }) => (contender.test(nodeName(path)) ? [parentPath(path)] : []),

  itemAt(path, tree) {
    const names = tree.children(path).filter((name) => contender.test(name));
    if (names.length === 0) return undefined;
    const claims = new Map<number, string[]>();
    for (const name of names) {
      const id = contender.exec(name)?.[1];
      if (id !== undefined) claims.set(Number(id), [...(claims.get(Number(id)) ?? []), name]);
    }
    const read = (name: string | undefined): Participant | undefined => {
      const znode = name === undefined ? undefined : tree.get(joinPath(path, name));
      return znode && participantOf(znode, decodeText(znode.data));
    };
    const held = [...claims].sort(([a], [b]) => a - b);
    const holders = listParticipants(held, ([workerId, rivals]) => {
      // The earliest claim wins, and the others withdraw.
      const participant = read(sortContenders(rivals, `worker-${workerId}-`)[0]?.name);
      return participant && { ...participant, workerId };
    });
    const waiters = sortContenders(names, "waiter-");
    const waiting = listParticipants(waiters, ({ name }) => read(name));
    return {
      item: { kind: "worker-ids", path, leased: held.length, holders, waiting, ...omittedCount(held, waiters) },
    };
  },
};
