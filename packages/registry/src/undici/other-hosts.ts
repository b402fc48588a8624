import { Agent, type Dispatcher, getGlobalDispatcher } from "undici";
import { adapted, forAnyVersion, otherHostsKey, portableRequest } from "./compatibility.ts";
import { isDefaultAgent } from "./default-agent.ts";
import { type Handler, observed } from "./observed-handler.ts";

/** Marks a request that goes to the former global dispatcher, which may wrap a former dispatcher of Quorate. */
const forwardedKey = Symbol.for("@quorate/registry/forwarded");

/** Passes on the requests for hosts that are not services. It closes only its own agent. */
export class OtherHosts {
  readonly dispatcher: Dispatcher;
  /** Replaces a global dispatcher without settings, which may belong to another version of undici. */
  readonly ownAgent: Agent | undefined;
  readonly #isGiven: boolean;
  #inFlight = 0;
  #onIdle: (() => void) | undefined;

  /** @param given replaces the global dispatcher, which may have the process's proxy */
  constructor(given: Dispatcher | undefined) {
    const current: Dispatcher & { readonly [otherHostsKey]?: Dispatcher } = getGlobalDispatcher();
    // A former dispatcher of Quorate may be closed when this one has replaced it.
    this.dispatcher = given ?? current[otherHostsKey] ?? current;
    this.#isGiven = given !== undefined;
    this.ownAgent = !this.#isGiven && isDefaultAgent(this.dispatcher) ? new Agent() : undefined;
  }

  /** Whether a successor has sent the request. Such a request must outlive this dispatcher: pass it to `forward()`. */
  isFromSuccessor(request: Dispatcher.DispatchOptions): boolean {
    return forwardedKey in request;
  }

  forward(request: Dispatcher.DispatchOptions, handler: Handler): boolean {
    const sent = this.#isGiven ? request : { ...portableRequest(request, this.dispatcher), [forwardedKey]: true };
    return adapted(forAnyVersion(this.dispatcher, handler), handler).dispatch(sent, handler);
  }

  dispatch(request: Dispatcher.DispatchOptions, handler: Handler): boolean {
    if (this.ownAgent !== undefined) return adapted(this.ownAgent, handler).dispatch(request, handler);
    let hasEnded = false;
    const ended = (): void => {
      if (!hasEnded && --this.#inFlight === 0) this.#onIdle?.();
      hasEnded = true;
    };
    this.#inFlight++;
    try {
      return this.forward(request, observed(handler, { ended, failedEarly: () => false }));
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
