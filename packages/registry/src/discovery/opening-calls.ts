import { ClosedError } from "@quorate/core";
import { checkCallOptions, linkSignals } from "@quorate/core/internal";
import type { CallOptions, ErrorContext } from "@quorate/core/recipe";

/** The calls in flight that open a registration or a view. Their results must not outlive the registry's `close()`. */
export class OpeningCalls {
  /** Each function cancels a call, and resolves when that call has settled. */
  readonly #cancellers = new Set<() => Promise<unknown>>();

  /**
   * Calls `open` with a signal that also aborts on `cancel()`.
   *
   * @param discard releases a result that arrives after `cancel()`
   * @throws ClosedError after `cancel()`; the errors of `open`
   */
  async run<T>(
    { signal, timeoutMs }: CallOptions,
    { op, path }: ErrorContext,
    open: (options: CallOptions) => Promise<T>,
    discard: (late: T) => Promise<void>,
  ): Promise<T> {
    checkCallOptions({ signal, timeoutMs }, { op, path });
    const stop = new AbortController();
    let closed: ClosedError | undefined;
    const cancel = (): Promise<unknown> => {
      closed ??= new ClosedError(`${op} ${path}: the registry was closed`, { op, path });
      stop.abort(closed);
      return call.catch(() => {});
    };
    const removeListener = linkSignals(stop, signal);
    const call = open({ signal: stop.signal, timeoutMs }).then(
      async (result) => {
        if (closed === undefined) return result;
        await discard(result);
        throw closed;
      },
      (error: unknown) => Promise.reject(closed ?? error),
    );
    this.#cancellers.add(cancel);
    try {
      return await call;
    } finally {
      this.#cancellers.delete(cancel);
      removeListener();
    }
  }

  /** Cancels the calls in flight, and resolves when they have settled. Never rejects. */
  async cancel(): Promise<void> {
    await Promise.all(Array.from(this.#cancellers, (cancel) => cancel()));
  }
}
