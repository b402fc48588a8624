import type { Attributes, Observable, ObservableCallback } from "@opentelemetry/api";

/** The private state in which `@opentelemetry/sdk-metrics` keeps the series of an observable instrument. */
interface SdkStorage {
  readonly _deltaMetricStorage?: { _cumulativeMemoStorage?: object; collect?(): unknown };
  readonly _temporalMetricStorage?: {
    readonly _reportHistory?: unknown;
    readonly _unreportedAccumulations?: unknown;
  };
}

/**
 * Makes the SDK forget all series of an instrument. With cumulative temporality, which Prometheus uses, it would export
 * the last value of a series forever after its callback has stopped observing it, and it has no API to end a series.
 *
 * @returns false if the instrument does not have the expected structure
 */
function forgetSeries(instrument: Observable): boolean {
  const storages: unknown = Reflect.get(instrument, "_metricStorages");
  if (!Array.isArray(storages)) return false;
  return (storages as readonly SdkStorage[]).every(clearStorage);
}

function clearStorage({ _deltaMetricStorage: deltas, _temporalMetricStorage: reports }: SdkStorage): boolean {
  const [history, unreported] = [reports?._reportHistory, reports?._unreportedAccumulations];
  if (!(history instanceof Map && unreported instanceof Map)) return false;
  if (deltas?._cumulativeMemoStorage === undefined || deltas.collect === undefined) return false;
  // An export to one reader leaves values for the others.
  deltas.collect();
  for (const reader of unreported.keys()) unreported.set(reader, []);
  history.clear();
  deltas._cumulativeMemoStorage = Reflect.construct(deltas._cumulativeMemoStorage.constructor, []) as object;
  return true;
}

/** @returns a function that removes the callback and ends its series */
export function observe(instrument: Observable, report: ObservableCallback): () => void {
  instrument.addCallback(report);
  return () => {
    instrument.removeCallback(report);
    forgetSeries(instrument);
  };
}

export interface Reading<Value = number> {
  readonly value: Value;
  readonly attributes: Attributes;
}

type Worse<Value> = (one: Value, other: Value) => Value;

export function worstOfEachSeries<Value>(readings: readonly Reading<Value>[], worse: Worse<Value>): Reading<Value>[] {
  const series = new Map<string, Reading<Value>>();
  for (const { value, attributes } of readings) {
    const key = JSON.stringify(attributes);
    const known = series.get(key);
    series.set(key, { value: known === undefined ? value : worse(known.value, value), attributes });
  }
  return [...series.values()];
}

/**
 * Exports only the series that `read` returns each time. If the SDK cannot forget a series that has ended, its last
 * value is NaN, which satisfies no threshold.
 *
 * @param worse chooses between two readings of one series, so that a healthy recipe never hides a failing one
 * @returns a function that removes the callback and ends its series
 */
export function observeGauge(
  gauge: Observable,
  read: () => Promise<readonly Reading[]>,
  worse: Worse<number> = Math.max,
): () => void {
  let previous: readonly Reading[] = [];
  let isStopped = false;
  const stop = observe(gauge, async (result) => {
    const readings = worstOfEachSeries(await read(), worse);
    if (isStopped) return;
    if (!forgetSeries(gauge)) for (const { attributes } of previous) result.observe(Number.NaN, attributes);
    // This replaces the NaN of each series that continues.
    for (const { value, attributes } of readings) result.observe(value, attributes);
    previous = readings;
  });
  return () => {
    isStopped = true;
    stop();
  };
}
