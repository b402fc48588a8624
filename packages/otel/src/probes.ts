import type { Meter } from "@opentelemetry/api";
import { listen } from "./channels.ts";
import { readAll } from "./gauges.ts";
import { observeGauge } from "./observe.ts";

/** A `ConfigWatcher` or a `ConfigTree` of `@quorate/config`. */
export type ObservedConfig = ({ readonly path: string } | { readonly paths: readonly string[] }) & {
  readonly invalid: object | undefined;
  readonly missing: boolean;
  readonly stale: boolean;
  readonly unreadable: readonly string[];
  readonly version: { readonly source: string };
  on(type: "change" | "invalid" | "missing", listener: () => void): () => void;
  watch(): AsyncIterableIterator<unknown>;
};

/** A `LeaderLatch` of `@quorate/leader`. */
export interface ObservedElection {
  readonly path: string;
  leader(options: { readonly timeoutMs: number }): Promise<object | undefined>;
}

/** A `Registration` of `@quorate/registry`, or an `EphemeralNode` of `@quorate/liveness`. */
export interface ObservedRegistration {
  readonly name: string;
  readonly path?: string;
  states(): AsyncIterableIterator<{ readonly kind: string }>;
}

/** A lock or permit that this process holds. */
type Hold = { readonly path: string; readonly since: number };

/** One series of a gauge. `read` receives the holds, oldest first. */
export interface Probe {
  readonly kind: "leadership" | "locks" | "config" | "registration";
  readonly path: string;
  readonly read: (holds: Iterable<Hold>) => Promise<boolean> | boolean | number;
}

const gauges = [
  ["leadership", "quorate.election.has_leader", "quorate.lease.path", "", "1 if an election has a leader."],
  ["locks", "quorate.lock.hold.age", "quorate.lock.path", "s", "Age of this process's oldest hold, or 0."],
  ["config", "quorate.config.outdated", "quorate.config.path", "", "1 if the stored value cannot be used."],
  ["registration", "quorate.registration.absent", "quorate.registration.name", "", "1 if it is not registered."],
] as const;

/** @returns the functions that stop the observation */
export function observeProbes(meter: Meter, probes: Set<Probe>): (() => void)[] {
  const holds = new Map<object, Hold>();
  const stopListening = listen("quorate:lease", ({ lease, kind, path, state }) => {
    if (state === "acquired" && /lock|semaphore/.test(kind)) holds.set(lease, { path, since: performance.now() });
    else holds.delete(lease);
  });
  const stops = gauges.map(([kind, name, attribute, unit, description]) =>
    observeGauge(meter.createObservableGauge(name, { description, unit }), async () =>
      (await readAll(probes, async (probe) => probe.kind === kind && probe.read(holds.values())))
        .filter(([probe]) => probe.kind === kind)
        .map(([{ path }, value]) => ({ value: Number(value), attributes: { [attribute]: path } }))
        // Of several readings with the same attributes, the last one counts.
        .sort((a, b) => a.value - b.value),
    ),
  );
  return [stopListening, ...stops];
}

/**
 * Passes each value to `onValue`, and calls `stops` after the last one or an error, which the recipe logs itself.
 *
 * @returns a function that ends the iteration
 */
export function follow<T>(
  values: AsyncIterableIterator<T>,
  stops: (() => void)[],
  onValue?: (value: T) => void,
): () => void {
  const stop = (): void => {
    for (const each of stops) each();
    void values.return?.();
  };
  (async () => {
    for await (const value of values) onValue?.(value);
  })().then(stop, stop);
  return stop;
}
