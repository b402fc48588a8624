import { randomUUID } from "node:crypto";
import { type Client, QuorateError, type Session } from "@quorate/core";
import type { Contended } from "../contended.ts";
import type { BrokenOptions } from "./options.ts";
import { SessionLease } from "./session-lease.ts";

/**
 * A mutex that recognizes its znode by name and never checks the owner (CURATOR-604). After a lost session it finds its
 * old znode, which the servers have not removed yet, and takes the lock that they grant to the next contender a moment
 * later.
 */
export function noOwnershipCheck(client: Client, { path, id }: BrokenOptions): Contended {
  const mark = `_c_${randomUUID()}-lock-`;

  async function attempt(session: Session, signal: AbortSignal | undefined): Promise<SessionLease | undefined> {
    for (;;) {
      const queue = (await namesAt(session)).sort((a, b) => a.slice(-10).localeCompare(b.slice(-10)));
      const mine = queue.find((name) => name.startsWith(mark));
      if (mine === undefined) {
        const data = JSON.stringify({ id, host: "here" });
        await session.create(`${path}/${mark}`, data, { mode: "ephemeral-sequential", parents: true });
        continue;
      }
      const stat = mine === queue[0] ? await session.exists(`${path}/${mine}`) : undefined;
      if (stat !== undefined) return new SessionLease(session, `${path}/${mine}`, stat.czxid);
      await new Promise((resolve) => setTimeout(resolve, 10));
      if (signal?.aborted) {
        await session.delete(`${path}/${mine}`);
        return undefined;
      }
    }
  }

  async function namesAt(session: Session): Promise<string[]> {
    return (await session.exists(path)) === undefined ? [] : session.children(path);
  }

  return {
    canTry: false,
    acquire: async (request) => {
      const signal = request.kind === "wait" ? request.options.signal : undefined;
      for (;;) {
        try {
          const lease = await attempt(await client.whenConnected(), signal);
          return lease && { lease, isShared: false, permits: 1, release: () => lease.release() };
        } catch (error) {
          if (!(error instanceof QuorateError)) throw error;
        }
      }
    },
  };
}
