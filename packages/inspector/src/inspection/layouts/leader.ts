import { joinPath, nodeName, parentPath } from "@quorate/core/internal";
import { sortContenders } from "@quorate/core/recipe";
import { decodeProclamation } from "@quorate/leader";
import type { LeaderItem, Participant } from "../../view.ts";
import type { Layout } from "./layout.ts";
import { listParticipants, omittedCount, participantOf, textIn } from "./participant.ts";

const marker = "latch-";

/** Elections of Quorate's and Apache Curator's `LeaderLatch`. */
export const leaderLayout: Layout<LeaderItem> = {
  kind: "leader",

  itemPathsOf: ({ path }) => (sortContenders([nodeName(path)], marker).length > 0 ? [parentPath(path)] : []),

  itemAt(path, tree) {
    const [first, ...others] = sortContenders(tree.children(path), marker).map(({ name }) => joinPath(path, name));
    const chosen = first === undefined ? undefined : tree.get(first);
    if (chosen === undefined) return undefined;
    const read = (at: string): Participant | undefined => {
      const znode = tree.get(at);
      return znode && participantOf(znode, textIn(znode.data));
    };
    const proclaimed = decodeProclamation(tree.get(path)?.data ?? null, chosen.stat.czxid);
    return {
      item: {
        kind: "leader",
        path,
        leader: participantOf(chosen, textIn(chosen.data)),
        standby: listParticipants(others, read),
        ...omittedCount(others),
        ...(proclaimed !== null && { proclamation: textIn(proclaimed) }),
      },
    };
  },
};
