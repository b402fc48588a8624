import type { SharedState, SharedValue } from "@quorate/sync";

/** Collects the values that `watch()` yields, with undefined for an absent value. `end` stops the watch. */
export function collectValues<Value>(value: SharedValue<Value>): {
  readonly told: readonly SharedState<Value>["value"][];
  end(): Promise<void>;
} {
  const told: SharedState<Value>["value"][] = [];
  const controller = new AbortController();
  const following = (async () => {
    for await (const state of value.watch({ signal: controller.signal })) told.push(state.value);
  })();
  // `end` rethrows the error, unless the test has already failed.
  following.catch(() => {});
  return {
    told,
    end: () => {
      controller.abort();
      return following;
    },
  };
}
