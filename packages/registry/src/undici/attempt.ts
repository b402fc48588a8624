import type { Dispatcher } from "undici";
import { isOwnError } from "../balancing/call-errors.ts";
import type { CallOutcome } from "../balancing/ejection.ts";
import type { HttpProfile } from "../discovery/http-profile.ts";
import { noInstanceError, type Service } from "../discovery/service.ts";
import type { ServiceInstance } from "../entry/service-instance.ts";
import { NoInstanceError } from "../errors.ts";
import { adapted, failRequest } from "./compatibility.ts";
import { withDefaultHeaders } from "./default-headers.ts";
import type { Failover } from "./failover.ts";
import { type Handler, type Observer, observed, type RequestEnd } from "./observed-handler.ts";
import type { OriginPools, PoolUse } from "./origin-pools.ts";
import { isRetryable, isUsedStream, outcomeOf } from "./outcome.ts";
import { type ServerNames, survivesWrongName } from "./server-names.ts";
import type { ViewHold } from "./service-views.ts";

/** What all requests of one dispatcher share. */
export interface DispatcherContext {
  readonly pools: OriginPools;
  readonly serverNames: ServerNames;
  readonly profile: HttpProfile | undefined;
  isFailure(status: number): boolean;
}

/** What all attempts of one request share. The request keeps `hold` until its last attempt has ended. */
interface RoutedRequest {
  readonly context: DispatcherContext;
  readonly service: Service;
  readonly hold: ViewHold;
  readonly hostname: string;
  readonly request: Dispatcher.DispatchOptions;
  readonly handler: Handler;
  readonly failover: Failover;
}

/** Sends the request to the next instance, or rejects it if none is left. Returns the result for `dispatch()`. */
export function startAttempt(routed: RoutedRequest): boolean {
  let instance: ServiceInstance | undefined;
  try {
    instance = routed.failover.pick();
  } catch (error) {
    // The view has been closed with its registry.
    rejectRequest(routed, error as Error);
    return false;
  }
  if (instance !== undefined) return new RequestAttempt(routed, instance).send();
  rejectRequest(routed, routed.failover.error ?? explainNoInstance(routed));
  return false;
}

function explainNoInstance({ service, context }: RoutedRequest): Error {
  const error = noInstanceError(service, "dispatch");
  const advice = service.instances.length === 0 ? context.profile?.advice : undefined;
  if (advice === undefined) return error;
  return new NoInstanceError(`${error.message}; ${advice}`, { op: error.op, path: error.path });
}

/** Ends a request that undici does not have. */
export function rejectRequest(routed: Pick<RoutedRequest, "hold" | "handler">, error: Error, isAborted = false): void {
  routed.hold.release();
  failRequest(routed.handler, error, isAborted);
}

/** One attempt to send a request to one instance. It owns the pick and the use of a pool, and `#end()` releases both. */
class RequestAttempt implements Observer {
  readonly #routed: RoutedRequest;
  readonly #instance: ServiceInstance;
  #pool: PoolUse | undefined;

  constructor(routed: RoutedRequest, instance: ServiceInstance) {
    this.#routed = routed;
    this.#instance = instance;
  }

  send(): boolean {
    const { context, hostname, request, handler, failover } = this.#routed;
    const { origin, protocol, basePath } = failover.targetOf(this.#instance);
    const observedHandler = observed(handler, this);
    try {
      const direct = { ...request, origin, path: `${basePath}${request.path}` };
      const defaults = context.profile?.headersOf(this.#instance);
      if (defaults !== undefined && defaults.length > 0) direct.headers = withDefaultHeaders(request.headers, defaults);
      this.#pool = context.pools.acquire(origin, !isUsedStream(request) && failover.hasOther(origin));
      const sender = adapted(this.#pool.dispatcher, handler);
      const { servername } = request as { readonly servername?: string | null };
      const choosesServerName = protocol === "https:" && !servername && survivesWrongName(this.#pool.dispatcher);
      if (!choosesServerName) return sender.dispatch(direct, observedHandler);
      const tls = { instance: this.#instance, name: hostname, request: direct, handler: observedHandler, sender };
      context.serverNames.dispatch(tls);
      return true;
    } catch (error) {
      this.#end(isOwnError(error) ? "cancelled" : "failure");
      rejectRequest(this.#routed, error as Error);
      return false;
    }
  }

  /** Fails over if possible. Otherwise `ended()` follows. */
  failedEarly(error: Error): boolean {
    const { request, failover } = this.#routed;
    if (!isRetryable(request, error) || !failover.recordFailure(this.#instance, error)) return false;
    this.#end("failure");
    startAttempt(this.#routed);
    return true;
  }

  ended(end: RequestEnd): void {
    const { context, request, hold } = this.#routed;
    const hasBadStatus = end.status !== undefined && context.isFailure(end.status);
    this.#end(outcomeOf(request, end, hasBadStatus));
    hold.release();
  }

  #end(outcome: CallOutcome): void {
    this.#routed.service.report(this.#instance, outcome);
    this.#pool?.release();
    this.#pool = undefined;
  }
}
