import { ReplyDrop, type ReplyMatch, type SeenRequest } from "../proxy/reply-drop.ts";

/** Fault-injection settings, shared by all connections. */
export interface FaultSettings {
  /** The server does not read, respond or expire sessions. */
  isFrozen: boolean;
  /** The delay of responses and events, in milliseconds. */
  delayMs: number;
  isReadOnly: boolean;
}

/**
 * `before`: the server discards the request. `after`: it applies the request and drops the response. In both cases the
 * client loses its connection.
 */
export type FailureMoment = "before" | "after";

export interface FailureMatch extends ReplyMatch {
  readonly when: FailureMoment;
}

interface Armed {
  readonly drop: ReplyDrop;
  readonly when: FailureMoment;
}

/** The failures armed by `failNext()`. Each triggers once. */
export class Failures {
  readonly #armed = new Set<Armed>();

  add({ when, ...match }: FailureMatch): ReplyDrop {
    const armed: Armed = { drop: new ReplyDrop(match), when };
    this.#armed.add(armed);
    const remove = (): void => {
      this.#armed.delete(armed);
    };
    void armed.drop.settled.then(remove, remove);
    return armed.drop;
  }

  get isEmpty(): boolean {
    return this.#armed.size === 0;
  }

  /** Triggers the first failure that matches the request, if any, and returns its timing. */
  trigger(request: SeenRequest): FailureMoment | undefined {
    for (const { drop, when } of this.#armed) {
      if (!drop.takes(request)) continue;
      drop.dropped();
      return when;
    }
    return undefined;
  }

  clear(): void {
    for (const { drop } of this.#armed) drop.cancel();
  }
}
