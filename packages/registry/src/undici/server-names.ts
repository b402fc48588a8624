import type { Dispatcher } from "undici";
import * as undici from "undici";
import type { ServiceInstance } from "../entry/service-instance.ts";
import { failRequest } from "./compatibility.ts";
import { type Handler, type Observer, observed } from "./observed-handler.ts";
import { isAbortOf, signalOf, uploadOf, WaitingRequests } from "./waiting-requests.ts";

/**
 * After a certificate for another name, a `Client` of undici never sends a request again. Older pools and agents keep
 * such a client, so with them the address is tried first. undici exports no version; this class is new in 7.17.
 */
const replacesStuckClients = "RoundRobinPool" in undici;

/** The errors of a probe that also fail the requests that waited for it. Others must occur twice. */
const sharedErrors: ReadonlySet<unknown> = new Set(["ERR_TLS_CERT_ALTNAME_INVALID", "UND_ERR_CONNECT_TIMEOUT"]);

/** A request to an instance over TLS. */
export interface TlsRequest {
  readonly instance: ServiceInstance;
  /** The host name in the caller's URL. */
  readonly name: string;
  readonly request: Dispatcher.DispatchOptions;
  readonly handler: Handler;
  readonly sender: Pick<Dispatcher, "dispatch">;
}

/** The first request to an instance, which finds out the name to verify. */
interface Probe {
  readonly tls: TlsRequest;
  /** Resolves when the request has started, or with its error. */
  readonly outcome: Promise<Error | undefined>;
}

/**
 * Accepts a certificate for the URL's name or for the instance's address. A request can choose only one name to verify,
 * and the TLS options belong to the dispatcher that sends it. So a failed handshake is retried once with the other
 * name. After a name has worked, that takes a certificate error, which includes an `unrecognized_name` alert and the
 * caller's own errors from `checkServerIdentity`, a connector or an interceptor. A reset is then a failure to connect.
 * So if a server starts to reject the URL's name with a reset or a generic alert, the address is not tried, and the
 * dispatcher cannot connect to that instance until the instance registers again.
 *
 * A pool with a connection limit can lose the requests in its queue when a handshake fails. So until an instance's name
 * is known, only one request at a time is passed to its origin. The waiting requests move to another instance if that
 * request finds a certificate for neither name or reaches undici's connect timeout, or if two requests get the same
 * error. Without another instance, they fail.
 */
export class ServerNames {
  /** Whether an instance's last request verified the URL's name, and not the address. */
  readonly #usesUrlName = new WeakMap<ServiceInstance, boolean>();
  /** By origin. */
  readonly #probes = new Map<unknown, Probe>();
  readonly #waiting = new WaitingRequests();

  /** @param earlier the error of a probe that the request has already waited for */
  dispatch(tls: TlsRequest, earlier?: Error): void {
    const { origin } = tls.request;
    const probe = this.#probes.get(origin);
    if (probe !== undefined) {
      const signal = signalOf(tls.request);
      this.#waiting.add(probe.outcome, {
        // A timeout that passed before the call must not count against the instance, so undici rejects that request.
        signal: signal?.aborted === true ? undefined : signal,
        upload: uploadOf(tls.request),
        send: (error) => this.#resume(tls, probe.tls, error, earlier),
        reject: (error, isAborted) => failRequest(tls.handler, error, isAborted),
      });
    } else if (this.#usesUrlName.has(tls.instance)) {
      this.#send(tls);
    } else {
      let resolve: (error: Error | undefined) => void;
      const outcome = new Promise<Error | undefined>((settle) => (resolve = settle));
      this.#probes.set(origin, { tls, outcome });
      this.#send(tls, (error) => {
        if (this.#probes.get(origin)?.tls === tls) this.#probes.delete(origin);
        resolve(error);
      });
    }
  }

  /** Keeps the name that has worked, unless the entry now describes another server. */
  onUpdate(before: ServiceInstance, after: ServiceInstance): void {
    const usesUrlName = this.#usesUrlName.get(before);
    const isSame = (["address", "sslPort", "registrationTimeUTC"] as const).every((key) => before[key] === after[key]);
    if (usesUrlName !== undefined && isSame) this.#usesUrlName.set(after, usesUrlName);
  }

  /** Resolves when no request waits for a probe. */
  async whenIdle(): Promise<void> {
    for (const { outcome } of this.#probes.values()) {
      await outcome;
      // The requests that waited may start the next probe.
      await Promise.resolve();
    }
  }

  /** One more probe follows a transient error. A probe for each request would add up the times of slow failures. */
  #resume(tls: TlsRequest, probe: TlsRequest, error: Error | undefined, earlier: Error | undefined): void {
    if (error === undefined || tls.instance !== probe.instance || isCausedByRequest(probe.request, error)) {
      this.dispatch(tls, earlier);
    } else if (failsWaitingRequest(error, earlier)) failRequest(tls.handler, error);
    else if (earlier === undefined) this.dispatch(tls, error);
    else this.#send(tls);
  }

  /** @param settled called when the request starts, and when it ends */
  #send({ instance, name, request, handler, sender }: TlsRequest, settled?: (error?: Error) => void): void {
    const known = this.#usesUrlName.get(instance);
    const giveUp = (error: Error): void => {
      settled?.(error);
      failRequest(handler, error);
    };
    const attempt = (usesUrlName: boolean, onFailure: (error: Error) => void): void => {
      const observer: Observer = {
        started: () => {
          this.#usesUrlName.set(instance, usesUrlName);
          settled?.();
        },
        ended: ({ error }) => settled?.(error),
        failedEarly: (error) => {
          if (!mayBeHandshakeError(error) || isAbortOf(request, error) || isDestroyed(request.body)) return false;
          if (usesUrlName === known && isInterrupted(error)) return false;
          // undici is still emptying the queue of the failed connection.
          queueMicrotask(() => onFailure(error));
          return true;
        },
      };
      const options = usesUrlName ? { ...request, servername: name } : request;
      try {
        sender.dispatch(options, observed(handler, observer));
      } catch (error) {
        giveUp(error as Error);
      }
    };
    const usesUrlName = known ?? replacesStuckClients;
    attempt(usesUrlName, (first) =>
      attempt(!usesUrlName, (second) => {
        this.#usesUrlName.delete(instance);
        giveUp(usesUrlName ? errorToReport(first, second) : errorToReport(second, first));
      }),
    );
  }
}

/**
 * False if the dispatcher is known to keep its only `Client`, so that a second handshake would never start. undici has
 * no public way to read an `Agent`'s options.
 */
export function survivesWrongName(dispatcher: Dispatcher): boolean {
  if (dispatcher instanceof undici.Client) return false;
  if (replacesStuckClients) return true;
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

/** Whether the code is that of a system error, such as `ECONNRESET`. */
function isSocketError({ code }: NodeJS.ErrnoException): boolean {
  return /^E[A-Z]+$/.test(String(code));
}

/** Whether a handshake failed for another reason than a certificate that the client rejects or the server lacks. */
function isInterrupted(error: NodeJS.ErrnoException): boolean {
  const isProtocolError = /^ERR_SSL_(?!.*UNRECOGNIZED_NAME)/.test(String(error.code));
  return mayBeHandshakeError(error) && (isSocketError(error) || isProtocolError);
}

/** A certificate need not have the URL's name, so that error must not hide a reset of the other handshake. */
function errorToReport(forName: NodeJS.ErrnoException, forAddress: Error): Error {
  const isMismatch = forName.code === undefined || /ALTNAME_INVALID|UNRECOGNIZED_NAME/.test(forName.code);
  return isMismatch && isSocketError(forAddress) ? forAddress : forName;
}

/** A probe can fail because its caller aborted it or passed invalid options. Other requests may still succeed. */
function isCausedByRequest(request: Dispatcher.DispatchOptions, error: NodeJS.ErrnoException): boolean {
  return isAbortOf(request, error) || error.code === "UND_ERR_INVALID_ARG" || error.code === "UND_ERR_NOT_SUPPORTED";
}

/** Whether a probe's error also fails a request that waited for it. */
function failsWaitingRequest(error: NodeJS.ErrnoException, earlier: NodeJS.ErrnoException | undefined): boolean {
  if (sharedErrors.has(error.code)) return true;
  if (earlier === undefined) return false;
  // An error without a code may come from an interceptor, and apply to only one request.
  return (error.code !== undefined && error.code === earlier.code) || (isInterrupted(error) && isInterrupted(earlier));
}

/** undici does not read a stream before the handshake has ended, but the stream can fail by itself. */
function isDestroyed(body: unknown): boolean {
  return (body as { readonly destroyed?: unknown } | null | undefined)?.destroyed === true;
}
