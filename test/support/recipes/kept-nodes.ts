import type { Client } from "@quorate/core";
import { ignoreNoNode } from "@quorate/core/recipe";
import type { NodeState } from "@quorate/liveness";

export interface SeenNode {
  readonly data: string;
  /** The owner's session id, or 0n for a persistent znode. */
  readonly owner: bigint;
  readonly version: number;
  readonly czxid: bigint;
  readonly mzxid: bigint;
}

/** Reads the node from the server that the observer is connected to. */
export async function seenBy(observer: Client, path: string): Promise<SeenNode | undefined> {
  await observer.sync(path, { quorum: true });
  const node = await ignoreNoNode(observer.get(path));
  if (node === undefined) return undefined;
  const { ephemeralOwner: owner, version, czxid, mzxid } = node.stat;
  return { data: Buffer.from(node.data ?? []).toString(), owner, version, czxid, mzxid };
}

/** Collects the kind of each state that the node reports from now on. */
export function kindsOf(kept: { states(): AsyncIterable<NodeState> }): readonly string[] {
  const kinds: string[] = [];
  void (async () => {
    for await (const state of kept.states()) kinds.push(state.kind === "absent" ? state.reason : state.kind);
  })();
  return kinds;
}
