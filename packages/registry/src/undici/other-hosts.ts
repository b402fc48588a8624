import { type Dispatcher, getGlobalDispatcher } from "undici";
import { adapted, forAnyVersion, otherHostsKey } from "./compatibility.ts";
import { type Handler, observed } from "./observed-handler.ts";

/** Passes on the requests for hosts that are not services. It never closes their dispatcher. */
export class OtherHosts {
  readonly dispatcher: Dispatcher;
  #inFlight = 0;
  #onIdle: (() => void) | undefined;

  /** @param given replaces the global dispatcher, which may have the process's proxy */
  constructor(given: Dispatcher | undefined) {
    const current: Dispatcher & { readonly [otherHostsKey]?: Dispatcher } = getGlobalDispatcher();
    // A former dispatcher of Quorate may be closed when this one has replaced it.
    this.dispatcher = given ?? current[otherHostsKey] ?? current;
  }

  dispatch(request: Dispatcher.DispatchOptions, handler: Handler): boolean {
    let hasEnded = false;
    const ended = (): void => {
      if (!hasEnded && --this.#inFlight === 0) this.#onIdle?.();
      hasEnded = true;
    };
    const sender = adapted(forAnyVersion(this.dispatcher, handler), handler);
    this.#inFlight++;
    try {
      return sender.dispatch(request, observed(handler, { ended, failedEarly: () => false }));
    } catch (error) {
      ended();
      throw error;
    }
  }

  /** Resolves when no request is in flight. Call it only once. */
  async whenIdle(): Promise<void> {
    if (this.#inFlight > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
  }
}
