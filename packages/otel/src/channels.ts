import { subscribe, tracingChannel, unsubscribe } from "node:diagnostics_channel";
import type { LeasedResource, LeaseTrace, OperationTrace, SharedTrace, StateTrace, WaitTrace } from "@quorate/core";

export type ChrootedResource = LeasedResource & Pick<LeaseTrace, "chroot">;

interface Events {
  readonly "quorate:state": StateTrace;
  readonly "quorate:lease": LeaseTrace;
  readonly "quorate:contender": ChrootedResource;
  readonly "quorate:caller": object;
  readonly "quorate:shared": SharedTrace;
}

interface Actions {
  readonly "quorate:operation": OperationTrace;
  readonly "quorate:wait": WaitTrace;
}

/** @returns a function that unsubscribes */
export function listen<Name extends keyof Events>(name: Name, onEvent: (event: Events[Name]) => void): () => void {
  const listener = (message: unknown): void => onEvent(message as Events[Name]);
  subscribe(name, listener);
  return () => void unsubscribe(name, listener);
}

/**
 * Subscribes to a tracing channel, and pairs the start of each action with its success or error.
 *
 * @param begin returns the state to pass to `end`, or undefined to ignore the action
 * @returns a function that unsubscribes
 */
export function subscribeToActions<Name extends keyof Actions, Begun>(
  name: Name,
  begin: (action: Actions[Name]) => Begun | undefined,
  end: (begun: Begun, action: Actions[Name] & { readonly error?: unknown }) => void,
): () => void {
  const open = new WeakMap<object, Begun | undefined>();
  const finish = (message: object): void => {
    const begun = open.get(message);
    // The action began before this subscription, or an error has already ended it.
    if (begun === undefined) return;
    open.delete(message);
    end(begun, message as Actions[Name]);
  };
  const subscribers = {
    start: (message: object): void => void open.set(message, begin(message as Actions[Name])),
    end: () => {},
    asyncStart: () => {},
    asyncEnd: finish,
    error: finish,
  };
  const channel = tracingChannel(name);
  channel.subscribe(subscribers);
  return () => {
    channel.unsubscribe(subscribers);
  };
}
