import type { Session } from "@quorate/core";
import { joinPath, pause, transientRetryDelayMs, watchOnce } from "@quorate/core/internal";

/** A znode of the schedule, or the list of its children. */
type Part = "control" | "state" | "children";

/**
 * Watches parts of a schedule for one call of `run()`. It sends no requests while they do not change. It needs no poll
 * for an event that an ACL change has dropped: the participant's waits are limited, and it reads the parts after each.
 */
export class ChangeWatch {
  readonly #path: string;
  #current:
    | {
        readonly session: Session;
        readonly parts: readonly Part[];
        readonly changed: AbortSignal;
        readonly stop: () => void;
      }
    | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  /** A signal that aborts when one of the parts may have changed. Call this before reading them. */
  nextChange(session: Session, parts: readonly Part[]): AbortSignal {
    const current = this.#current;
    if (current?.session === session && current.parts.join() === parts.join() && !current.changed.aborted) {
      return current.changed;
    }
    this.stop();
    const change = new AbortController();
    const watches = parts.map((part) =>
      part === "children"
        ? watchOnce(session, { kind: "children", path: this.#path }, () => change.abort())
        : watchOnce(session, { kind: "exists", path: joinPath(this.#path, part) }, () => change.abort()),
    );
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
    this.#current = { session, parts, changed: change.signal, stop };
    return change.signal;
  }

  stop(): void {
    this.#current?.stop();
    this.#current = undefined;
  }
}
