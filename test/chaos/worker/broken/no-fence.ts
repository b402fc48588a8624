import type { Client, Lease } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import type { Contended } from "../contended.ts";
import type { BrokenOptions } from "./options.ts";

/** A mutex whose transactions check the lease only on the client, so the servers cannot fence them. */
export function noFence(client: Client, { path, id }: BrokenOptions): Contended {
  const mutex = new Mutex(client, path, { id });
  return {
    canTry: false,
    acquire: async (request) => {
      const real = await mutex.acquire(request.kind === "wait" ? request.options : {});
      const lease: Lease = {
        fencingToken: real.fencingToken,
        signal: real.signal,
        get validUntil() {
          return real.validUntil;
        },
        assertHeld: () => real.assertHeld(),
        transaction: () => (real.assertHeld(), client.transaction()),
        release: () => real.release(),
        [Symbol.asyncDispose]: () => real.release(),
      };
      return { lease, isShared: false, permits: 1, release: () => real.release() };
    },
  };
}
