import { type ReadonlySignal, type Signal, useComputed, useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { isStale } from "./feed.ts";

export interface Loaded<Value> {
  readonly value: Signal<Value | undefined>;
  readonly failure: ReadonlySignal<string | undefined>;
}

const unavailable = "Not available until the connection is restored.";

/**
 * Loads a value on mount, and again when `key` changes or an outage ends. The previous value stays until the next one
 * arrives.
 */
export function useLoaded<Value>(key: string, load: (signal: AbortSignal) => Promise<Value>): Loaded<Value> {
  const value = useSignal<Value | undefined>(undefined);
  const failure = useSignal<string | undefined>(undefined);
  useEffect(() => {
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
        if (!isStale.value) value.value = undefined;
        failure.value = (error as Error).message;
      },
    );
    return () => current.abort();
  }, [key, isStale.value]);
  return {
    value,
    failure: useComputed(() => (isStale.value && value.value === undefined ? unavailable : failure.value)),
  };
}
