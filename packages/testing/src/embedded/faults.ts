import { describeValue } from "@quorate/core/internal";
import { EmbeddedServerError } from "../errors.ts";
import { ReplyDrop, type ReplyMatch, type SeenRequest } from "../proxy/reply-drop.ts";

/** Fault-injection settings, shared by all connections. */
export interface FaultSettings {
  /** The server does not read, respond or expire sessions. */
  isFrozen: boolean;
  /** The delay of responses and events, in milliseconds. */
  delayMs: number;
  isReadOnly: boolean;
  /** The fraction of requests that fail with THROTTLED_OP. */
  throttled: number;
}

/**
 * `before`: the server discards the request. `after`: it applies the request and drops the response.
 */
export type FailureMoment = "before" | "after";

const failureErrors = ["OPERATION_TIMEOUT", "CONNECTION_LOSS"] as const;

export interface FailureMatch extends ReplyMatch {
  readonly when: FailureMoment;
  /**
   * The server responds with this error and keeps the connection, as ClickHouse Keeper does during a leader change. By
   * default it closes the connection without a response.
   */
  readonly error?: (typeof failureErrors)[number] | undefined;
}

interface Armed extends Pick<FailureMatch, "when" | "error"> {
  readonly drop: ReplyDrop;
  readonly onTrigger: (() => void) | undefined;
}

/** The failures armed by `failNext()`. Each triggers once. */
export class Failures {
  readonly #armed = new Set<Armed>();

  add({ when, error, ...match }: FailureMatch, onTrigger?: () => void): ReplyDrop {
    if (![undefined, "before", "after"].includes(when)) {
      throw new EmbeddedServerError(`when must be "before" or "after", got ${describeValue(when)}`);
    }
    if (error !== undefined && !failureErrors.includes(error)) {
      throw new EmbeddedServerError(`error must be ${failureErrors.join(" or ")}, got ${describeValue(error)}`);
    }
    const armed: Armed = { drop: new ReplyDrop(match), when, error, onTrigger };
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

  /** Triggers the first failure that matches the request, if any, and returns it. */
  trigger(request: SeenRequest): Armed | undefined {
    for (const armed of this.#armed) {
      if (!armed.drop.takes(request)) continue;
      armed.drop.dropped();
      armed.onTrigger?.();
      return armed;
    }
    return undefined;
  }

  clear(): void {
    for (const { drop } of this.#armed) drop.abandon();
  }
}
