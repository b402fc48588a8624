import { joinPath, nodeName, parentPath } from "@quorate/core/internal";
import { sortContenders } from "@quorate/core/recipe";
import { decodeProclamation } from "@quorate/leader";
import type { LeaderItem, Party } from "../../view.ts";
import type { Layout } from "./layout.ts";
import { moreThan, partyOf, shownParties, textIn } from "./party.ts";

const marker = "latch-";

/** Elections of Quorate's and Apache Curator's `LeaderLatch`. */
export const leaderLayout: Layout<LeaderItem> = {
  kind: "leader",

  homesOf: ({ path }) => (sortContenders([nodeName(path)], marker).length > 0 ? [parentPath(path)] : []),

  itemAt(path, tree) {
    const [first, ...others] = sortContenders(tree.children(path), marker).map(({ name }) => joinPath(path, name));
    const chosen = first === undefined ? undefined : tree.get(first);
    if (chosen === undefined) return undefined;
    const read = (at: string): Party | undefined => {
      const znode = tree.get(at);
      return znode && partyOf(znode, textIn(znode.data));
    };
    const proclaimed = decodeProclamation(tree.get(path)?.data ?? null, chosen.stat.czxid);
    return {
      item: {
        kind: "leader",
        path,
        leader: partyOf(chosen, textIn(chosen.data)),
        standby: shownParties(others, read),
        ...moreThan(others),
        ...(proclaimed !== null && { proclamation: textIn(proclaimed) }),
      },
    };
  },
};
