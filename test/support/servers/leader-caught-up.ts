import type { Client } from "@quorate/core";
import { ask } from "../network/wire.ts";

/**
 * Resolves when the leader has applied every write that any member has acknowledged. A plain `sync` guarantees that
 * only for followers: the leader responds to it immediately, so a read after it can be slightly stale there.
 *
 * @param clients one client for each member, in the same order
 */
export async function leaderCaughtUp(members: readonly string[], clients: readonly Client[]): Promise<void> {
  const responses = await Promise.all(members.map((member) => ask(member, "srvr")));
  const leading = responses.findIndex((response) => response.includes("Mode: leader"));
  await clients[leading]?.sync("/", { quorum: true });
}
