import type { Client, Lease } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import type { Contended } from "../contended.ts";
import type { BrokenOptions } from "./options.ts";

/** A mutex that never notifies its holder of a lost session (CURATOR-206) and does not fence writes. */
export function noNotification(client: Client, { path, id }: BrokenOptions): Contended {
  const mutex = new Mutex(client, path, { id });
  return {
    canTry: false,
    acquire: async (request) => {
      const real = await mutex.acquire(request.kind === "wait" ? request.options : {});
      const release = (): Promise<void> => real.release();
      const lease: Lease = {
        fencingToken: real.fencingToken,
        signal: new AbortController().signal,
        validUntil: Number.POSITIVE_INFINITY,
        assertHeld: () => {},
        transaction: () => client.transaction(),
        release,
        [Symbol.asyncDispose]: release,
      };
      return { lease, isShared: false, permits: 1, release };
    },
  };
}
