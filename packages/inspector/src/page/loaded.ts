import { type ReadonlySignal, type Signal, useComputed, useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { isStale } from "./feed.ts";

export interface Loaded<Value> {
  readonly value: Signal<Value | undefined>;
  readonly failure: ReadonlySignal<string | undefined>;
}

const unavailable = "Not available until the connection is restored.";
const retryMs = 2_000;

/**
 * Loads a value on mount, and again when `key` changes or an outage ends. The previous value stays until the next one
 * arrives. A failed request is retried, and clears the value unless `isTransient` accepts its error.
 */
export function useLoaded<Value>(
  key: string,
  load: (signal: AbortSignal) => Promise<Value>,
  isTransient?: (error: unknown) => boolean,
): Loaded<Value> {
  const value = useSignal<Value | undefined>(undefined);
  const failure = useSignal<string | undefined>(undefined);
  const retries = useSignal(0);
  useEffect(() => {
    let timer: number | undefined;
    // A request can hang during an outage, and browsers allow only a few concurrent connections per site.
    const current = new AbortController();
    load(current.signal).then(
      (loaded) => {
        if (current.signal.aborted) return;
        value.value = loaded;
        failure.value = undefined;
      },
      (error: unknown) => {
        if (current.signal.aborted) return;
        if (!isStale.value && !isTransient?.(error)) value.value = undefined;
        failure.value = (error as Error).message;
        if (!isStale.value) timer = setTimeout(() => retries.value++, retryMs);
      },
    );
    return () => {
      current.abort();
      clearTimeout(timer);
    };
  }, [key, isStale.value, retries.value]);
  return {
    value,
    failure: useComputed(() => (isStale.value && value.value === undefined ? unavailable : failure.value)),
  };
}
