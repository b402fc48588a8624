import assert from "node:assert/strict";
import type { SimulatedEnsemble, World } from "@quorate/testing/simulation";
import { eventually } from "./storm.ts";

/**
 * The paths of the znodes that only a client would remove, which excludes containers. They must be the same on every
 * member.
 */
export function leftBehind({ members }: SimulatedEnsemble): readonly string[] {
  const [first = [], ...others] = members.map(({ state: { tree } }) =>
    [...tree.nodes]
      .filter(([path, { lifetime }]) => !(tree.isSystemPath(path) || lifetime.kind === "container"))
      .map(([path]) => path)
      .sort(),
  );
  for (const other of others) assert.deepEqual(other, first, "members differ");
  return first;
}

/** Waits until exactly these znodes remain on every member. */
export function leavesBehind(world: World, ensemble: SimulatedEnsemble, paths: readonly string[] = []): Promise<void> {
  return eventually(world, () => assert.deepEqual(leftBehind(ensemble), paths));
}
