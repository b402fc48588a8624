import { type Signal, useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";

export interface Loaded<Value> {
  readonly value: Signal<Value | undefined>;
  readonly failure: Signal<string | undefined>;
}

/** Loads a value on mount, and again when `key` changes. The previous value stays until the next one arrives. */
export function useLoaded<Value>(key: string, load: () => Promise<Value>): Loaded<Value> {
  const value = useSignal<Value | undefined>(undefined);
  const failure = useSignal<string | undefined>(undefined);
  useEffect(() => {
    let isCurrent = true;
    load().then(
      (loaded) => {
        if (!isCurrent) return;
        value.value = loaded;
        failure.value = undefined;
      },
      (error: unknown) => {
        if (!isCurrent) return;
        value.value = undefined;
        failure.value = (error as Error).message;
      },
    );
    return () => {
      isCurrent = false;
    };
  }, [key]);
  return { value, failure };
}
