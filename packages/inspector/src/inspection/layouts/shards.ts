import { joinPath, nodeName, parentPath } from "@quorate/core/internal";
import { sortContenders } from "@quorate/core/recipe";
import { decodeMember } from "@quorate/shards";
import type { Party, ShardsItem } from "../../view.ts";
import type { Layout } from "./layout.ts";
import { moreThan, partyOf, shownParties, textIn } from "./party.ts";

const owner = "shard-";
const member = "member-";

/** Shards of `@quorate/shards`. */
export const shardsLayout: Layout<ShardsItem> = {
  kind: "shards",

  homesOf({ path }) {
    const [name, directory] = [nodeName(path), parentPath(path)];
    const isOwner = isShard(nodeName(directory)) && sortContenders([name], owner).length > 0;
    const isMember = nodeName(directory) === "members" && sortContenders([name], member).length > 0;
    return isOwner || isMember ? [parentPath(directory)] : [];
  },

  itemAt(path, tree) {
    const directory = joinPath(path, "members");
    const line = sortContenders(tree.children(directory), member).flatMap(
      ({ name }) => tree.get(joinPath(directory, name)) ?? [],
    );
    const owners: Record<string, Party> = {};
    for (const shard of tree.children(path).filter(isShard)) {
      const [first] = sortContenders(tree.children(joinPath(path, shard)), owner);
      const znode = first && tree.get(joinPath(path, `${shard}/${first.name}`));
      if (znode !== undefined) owners[shard] = partyOf(znode, textIn(znode.data));
    }
    if (line.length === 0 && Object.keys(owners).length === 0) return undefined;
    const introductions = line.map(({ data }) => decodeMember(data));
    return {
      item: {
        kind: "shards",
        path,
        // Use the first member's count. Members with a different count joined later and are waiting.
        count: introductions.find((one) => one !== undefined)?.count ?? 0,
        members: shownParties(line, (znode) => partyOf(znode, decodeMember(znode.data)?.id)),
        ...moreThan(line),
        owners,
      },
    };
  },
};

/** There are at most 10,000 shards. */
function isShard(name: string): boolean {
  return /^(?:0|[1-9]\d{0,3})$/.test(name);
}
