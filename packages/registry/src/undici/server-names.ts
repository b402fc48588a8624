import type { Dispatcher } from "undici";
import * as undici from "undici";
import type { ServiceInstance } from "../entry/service-instance.ts";
import { type Handler, type Observer, observed } from "./observed-handler.ts";
import { isAbortOf } from "./waiting-requests.ts";

/** A request to an instance over TLS. */
export interface TlsRequest {
  readonly instance: ServiceInstance;
  /** The host name in the caller's URL. */
  readonly name: string;
  readonly request: Dispatcher.DispatchOptions;
  readonly handler: Handler;
  dispatch(request: Dispatcher.DispatchOptions, handler: Handler): boolean;
  /** Fails the request before it has started. */
  fail(error: Error): void;
}

/**
 * Accepts a certificate for the URL's name or for the instance's address. A request can choose only one name to verify,
 * and the TLS options belong to the dispatcher that sends it. So a failed handshake is retried once with the other name.
 */
export class ServerNames {
  /** The instances that are tried by address first, so that their connections are reused. */
  readonly #byAddress = new WeakSet<ServiceInstance>();

  /** If both handshakes fail, the request fails with the error for the URL's name. */
  dispatch({ instance, name, request, handler, dispatch, fail }: TlsRequest): boolean {
    const named = { ...request, servername: name };
    const isByAddress = this.#byAddress.has(instance);
    const send = (options: Dispatcher.DispatchOptions, onFailure: (error: Error) => void): boolean => {
      const failedEarly: Observer["failedEarly"] = (error) => {
        if (!mayBeHandshakeError(error) || isAbortOf(request, error) || isDestroyed(request.body)) return false;
        onFailure(error);
        return true;
      };
      return dispatch(options, observed(handler, { ended() {}, failedEarly }));
    };
    const retry = (first: Error): void => {
      if (isByAddress) this.#byAddress.delete(instance);
      else this.#byAddress.add(instance);
      try {
        send(isByAddress ? named : request, (second) => {
          this.#byAddress.delete(instance);
          fail(isByAddress ? second : first);
        });
      } catch (error) {
        fail(error as Error);
      }
    };
    // undici is still emptying the queue of the failed connection.
    return send(isByAddress ? request : named, (error) => queueMicrotask(() => retry(error)));
  }
}

/**
 * False for an `Agent` of undici 6 with `connections: 1`. After a certificate for another name, its only client for
 * that origin never sends a request again. undici has no public way to read the option.
 */
export function survivesWrongName(dispatcher: Dispatcher): boolean {
  const isVersion6 = !("cacheStores" in undici);
  if (!isVersion6) return true;
  const key = Object.getOwnPropertySymbols(dispatcher).find(({ description }) => description === "options");
  return key === undefined || (Reflect.get(dispatcher, key) as undici.Agent.Options | undefined)?.connections !== 1;
}

/**
 * A server can reject an unknown name with an alert, a reset or its default certificate, and `checkServerIdentity` can
 * return any error. So this excludes only the errors of DNS, of TCP's connect and of undici itself.
 */
function mayBeHandshakeError(error: Error): boolean {
  const { code, syscall } = error as NodeJS.ErrnoException;
  if (error instanceof AggregateError || syscall === "connect" || syscall === "getaddrinfo") return false;
  return !String(code).startsWith("UND_ERR_");
}

/** undici does not read a stream before the handshake has ended, but the stream can fail by itself. */
function isDestroyed(body: unknown): boolean {
  return (body as { readonly destroyed?: unknown } | null | undefined)?.destroyed === true;
}
