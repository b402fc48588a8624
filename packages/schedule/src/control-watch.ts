import type { Session } from "@quorate/core";
import { joinPath, pause, transientRetryDelayMs, watchOnce } from "@quorate/core/internal";
import { controlPath } from "./control.ts";

/**
 * Watches the `control` znode for one call of `run()`. It sends no requests while the znode does not change. It needs no
 * poll for an event that an ACL change has dropped: the participant's waits are limited, and it reads `control` after each.
 */
export class ControlWatch {
  readonly #path: string;
  #current:
    | {
        readonly session: Session;
        readonly includesState: boolean;
        readonly changed: AbortSignal;
        readonly stop: () => void;
      }
    | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  /**
   * A signal that aborts when the znode may have changed. Call this before reading the znode.
   *
   * @param includesState whether a change of `state` also aborts it
   */
  nextChange(session: Session, includesState = false): AbortSignal {
    const current = this.#current;
    if (current?.session === session && current.includesState === includesState && !current.changed.aborted) {
      return current.changed;
    }
    this.stop();
    const change = new AbortController();
    const paths = [controlPath(this.#path), ...(includesState ? [joinPath(this.#path, "state")] : [])];
    const watches = paths.map((path) => watchOnce(session, { kind: "exists", path }, () => change.abort()));
    for (const { reply } of watches) {
      reply.catch(async () => {
        await pause(transientRetryDelayMs, change.signal, session.signal);
        change.abort();
      });
    }
    const stop = (): void => {
      for (const { cancel } of watches) cancel();
      change.abort();
    };
    this.#current = { session, includesState, changed: change.signal, stop };
    return change.signal;
  }

  stop(): void {
    this.#current?.stop();
    this.#current = undefined;
  }
}
