import type { Readable } from "node:stream";
import { onAbort } from "@quorate/core/internal";
import { type Dispatcher, errors } from "undici";

/** undici accepts an `AbortSignal`, or an `EventEmitter` that emits `abort`. */
type RequestSignal = AbortSignal | AbortEmitter;

interface AbortEmitter {
  readonly aborted?: boolean;
  readonly reason?: unknown;
  on(event: "abort", listener: () => void): unknown;
  removeListener(event: "abort", listener: () => void): unknown;
}

export function signalOf(request: Dispatcher.DispatchOptions): RequestSignal | null | undefined {
  return (request as { readonly signal?: RequestSignal | null }).signal;
}

/** The body, if it is a Node.js stream. Like undici, this accepts legacy streams, such as those of `form-data`. */
export function uploadOf({ body }: Dispatcher.DispatchOptions): Readable | undefined {
  const stream = body as Readable | null | undefined;
  return typeof stream?.pipe === "function" && typeof stream.on === "function" ? stream : undefined;
}

/** Whether the error is the reason of the request's own signal. */
export function isAbortOf(request: Dispatcher.DispatchOptions, error: Error | undefined): boolean {
  return error !== undefined && error === signalOf(request)?.reason;
}

export interface WaitingRequest<T> {
  /** `fetch` passes no signal. It rejects on its own, and cancels the request before anything is sent. */
  readonly signal: RequestSignal | null | undefined;
  readonly upload: Readable | undefined;
  send(discovered: T): void;
  reject(error: Error, isAborted: boolean): void;
}

/** Requests that wait to discover a service or its TLS name. undici does not know of them, so it cannot abort them. */
export class WaitingRequests {
  readonly #rejecters = new Set<(error: Error) => void>();

  /**
   * Sends the request after discovery, unless it is rejected first. Other requests share the discovery, so an abort
   * does not stop it.
   */
  add<T>(discovery: Promise<T>, request: WaitingRequest<T>): void {
    const { signal } = request;
    const remove = (): boolean => {
      unsubscribe();
      return this.#rejecters.delete(reject);
    };
    const reject = (error: Error, isAborted = false): void => {
      if (remove()) request.reject(error, isAborted);
    };
    const abort = (): void => reject((signal?.reason as Error | undefined) ?? new errors.RequestAbortedError(), true);
    const unsubscribe = subscribe(signal, abort);
    this.#rejecters.add(reject);
    request.upload?.on("error", (error) => reject(error, true));
    discovery
      .then((discovered) => {
        if (remove()) request.send(discovered);
      }, reject)
      .catch((error: Error) => request.reject(error, false));
    if (signal?.aborted === true) abort();
  }

  rejectAll(error: Error): void {
    for (const reject of Array.from(this.#rejecters)) reject(error);
  }
}

function subscribe(signal: RequestSignal | null | undefined, listener: () => void): () => void {
  if (signal === undefined || signal === null) return () => {};
  if ("addEventListener" in signal) return onAbort(signal, listener);
  signal.on("abort", listener);
  return () => void signal.removeListener("abort", listener);
}
