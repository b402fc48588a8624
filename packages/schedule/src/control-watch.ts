import type { Session } from "@quorate/core";
import { pause, transientRetryDelayMs, watchOnce } from "@quorate/core/internal";
import { controlPath } from "./control.ts";

/**
 * Watches the `control` znode for one call of `run()`. It sends no requests while the znode does not change. It needs no
 * poll for an event that an ACL change has dropped: the participant's waits are limited, and it reads `control` after each.
 */
export class ControlWatch {
  readonly #path: string;
  #current: { readonly session: Session; readonly changed: AbortSignal; readonly stop: () => void } | undefined;

  constructor(path: string) {
    this.#path = controlPath(path);
  }

  /** A signal that aborts when the znode may have changed. Call this before reading the znode. */
  nextChange(session: Session): AbortSignal {
    if (this.#current?.session === session && !this.#current.changed.aborted) return this.#current.changed;
    this.stop();
    const change = new AbortController();
    const { reply, cancel } = watchOnce(session, { kind: "exists", path: this.#path }, () => change.abort());
    reply.catch(async () => {
      await pause(transientRetryDelayMs, change.signal, session.signal);
      change.abort();
    });
    const stop = (): void => {
      cancel();
      change.abort();
    };
    this.#current = { session, changed: change.signal, stop };
    return change.signal;
  }

  stop(): void {
    this.#current?.stop();
    this.#current = undefined;
  }
}
