import { InvalidArgumentError, type Logger, type RandomSource } from "@quorate/core";
import { checkOptions, defineOptions, guarded, isPlainObject, type OptionNames, timers } from "@quorate/core/internal";
import type { ServiceInstance } from "./service-instance.ts";
import { narrowingOf, type PickContext, type Strategy } from "./strategies.ts";

export interface PickOptions<Payload = unknown> {
  /** The subject of a request, such as a customer's number. The strategy `sticky()` gives the same instance for the same key. */
  readonly key?: string | undefined;
  /** Picks only among the instances that pass this filter. */
  readonly filter?: InstanceFilter<Payload> | undefined;
}

export const pickOptions: OptionNames<PickOptions> = defineOptions({ key: true, filter: true });

/** The enabled instances of one revision. */
export interface Enabled<Payload> {
  readonly instances: readonly ServiceInstance<Payload>[];
  readonly paths: readonly string[];
}

export interface PickerOptions<Payload> {
  readonly strategy: Strategy<Payload>;
  readonly records: TrackRecords;
  readonly random: RandomSource;
  readonly logger: Logger;
}

type Instances<Payload> = readonly ServiceInstance<Payload>[];

/** The number of filters whose lists are remembered. */
const maxFilters = 100;

/**
 * Chooses instances. A strategy gets the same list of candidates until something changes. So a pick needs neither a new list nor new data that a
 * strategy derives from it.
 */
export class Picker<Payload> {
  readonly #options: PickerOptions<Payload>;
  readonly #ownKey: string;
  /** A list without its ejected instances. */
  #sound: { readonly of: Instances<Payload>; readonly without: ReadonlySet<string>; readonly rest: Instances<Payload> };
  /** The results of filters for each list, by the filter's text. */
  readonly #filtered = new WeakMap<Instances<Payload>, Map<string, Instances<Payload>>>();

  constructor(options: PickerOptions<Payload>) {
    this.#options = options;
    this.#ownKey = options.random.uuid();
    this.#sound = { of: [], without: new Set(), rest: [] };
  }

  pick(enabled: Enabled<Payload>, { key, filter }: PickOptions<Payload>): ServiceInstance<Payload> | undefined {
    const { strategy, records, logger, random } = this.#options;
    const context = this.#context(key);
    const ejected = records.ejected(enabled.paths, timers.performance.now());
    let candidates = this.#wanted(this.#without(enabled.instances, ejected), filter, context);
    // An instance that may fail is better than none.
    if (candidates.length === 0 && ejected.size > 0) candidates = this.#wanted(enabled.instances, filter, context);
    if (candidates.length === 0) return undefined;
    const any = (): number => Math.floor(random.float() * candidates.length);
    const picked = candidates[guarded(logger, "the strategy", () => strategy(candidates, context), any)];
    if (picked !== undefined) records.picked(picked.path);
    return picked;
  }

  #without(instances: Instances<Payload>, ejected: ReadonlySet<string>): Instances<Payload> {
    if (ejected.size === 0) return instances;
    if (this.#sound.of !== instances || this.#sound.without !== ejected) {
      const rest = instances.filter(({ path }) => !ejected.has(path));
      this.#sound = { of: instances, without: ejected, rest };
    }
    return this.#sound.rest;
  }

  #wanted(
    instances: Instances<Payload>,
    filter: InstanceFilter<Payload> | undefined,
    context: PickContext,
  ): Instances<Payload> {
    if (filter === undefined) return instances;
    const text = dataIn(filter);
    if (text === undefined) return this.#asked(instances, filter, context);
    const known = this.#filtered.get(instances) ?? new Map<string, Instances<Payload>>();
    this.#filtered.set(instances, known);
    let wanted = known.get(text);
    if (wanted === undefined) {
      wanted = instances.filter((instance) => isWanted(instance, filter));
      if (known.size === maxFilters) known.clear();
      known.set(text, wanted);
    }
    return wanted;
  }

  /** Applies a filter function. If it throws for an instance, that instance is left out. */
  #asked(instances: Instances<Payload>, filter: InstanceFilter<Payload>, context: PickContext): Instances<Payload> {
    const { strategy, logger } = this.#options;
    const errors: unknown[] = [];
    const isGood = (instance: ServiceInstance): boolean => {
      try {
        return isWanted(instance as ServiceInstance<Payload>, filter);
      } catch (error) {
        if (errors.length === 0) errors.push(error);
        return false;
      }
    };
    const narrow = (): readonly ServiceInstance[] => narrowingOf(strategy)(instances, context, isGood);
    const wanted = guarded(logger, "the strategy", narrow, () => instances.filter(isGood));
    for (const error of errors) logger.error("the filter of a pick failed", { error });
    return wanted as Instances<Payload>;
  }

  #context(key: string | undefined): PickContext {
    const { random, records } = this.#options;
    return {
      key,
      ownKey: this.#ownKey,
      random,
      lastPick: ({ path }) => records.lastPick(path),
      outstanding: ({ path }) => records.outstanding(path),
    };
  }
}

/** The result of a call. `cancelled` says nothing about the instance, because the caller gave up. */
export type CallOutcome = "success" | "failure" | "cancelled";

interface TrackRecord {
  lastPick: number;
  outstanding: number;
  /** The number of failures in a row. */
  failures: number;
  /** The number of ejections since the last success. */
  ejections: number;
  ejectedUntil: number;
}

/** The ejected instances, for as long as nothing changes. */
interface Ejected {
  readonly enabled: readonly string[];
  readonly paths: ReadonlySet<string>;
  /** The times between which this holds. */
  readonly from: number;
  readonly until: number;
}

/** The memory of each instance from call to call, by its path. Pure: callers pass the time, by `performance.now()`. */
export class TrackRecords {
  readonly #policy: ResolvedEjectionPolicy | undefined;
  readonly #records = new Map<string, TrackRecord>();
  #picks = 0;
  #ejected: Ejected | undefined;

  /** @param policy undefined: no instance is ever ejected */
  constructor(policy: ResolvedEjectionPolicy | undefined) {
    this.#policy = policy;
  }

  lastPick(path: string): number {
    return this.#records.get(path)?.lastPick ?? 0;
  }

  outstanding(path: string): number {
    return this.#records.get(path)?.outstanding ?? 0;
  }

  /** Records that a call begins. */
  picked(path: string): void {
    const record = this.#of(path);
    record.lastPick = ++this.#picks;
    record.outstanding++;
  }

  /**
   * Records that a call is over.
   *
   * @param enabled the paths of the instances to pick from
   * @returns whether the instance is ejected from now on
   */
  reported(path: string, outcome: CallOutcome, enabled: readonly string[], now: number): boolean {
    const record = this.#of(path);
    record.outstanding = Math.max(0, record.outstanding - 1);
    // Calls that were under way when the instance was ejected show nothing new.
    if (outcome === "cancelled" || record.ejectedUntil > now) return false;
    if (outcome === "success") {
      record.failures = 0;
      record.ejections = 0;
      return false;
    }
    record.failures++;
    return this.#judge(record, enabled, now);
  }

  /**
   * The instances that are ejected now, among these. If that is more than the policy allows, because others went, those whose time is up first
   * come back. Returns the same set until something changes, because every pick asks and must not look at all instances.
   */
  ejected(enabled: readonly string[], now: number): ReadonlySet<string> {
    if (this.#policy === undefined || this.#records.size === 0) return none;
    const known = this.#ejected;
    if (known?.enabled === enabled && now >= known.from && now < known.until) return known.paths;
    const until = (path: string): number => this.#records.get(path)?.ejectedUntil ?? 0;
    const out = enabled.filter((path) => until(path) > now).sort((a, b) => until(b) - until(a));
    const limit = Math.floor(enabled.length * this.#policy.maxFraction);
    const last = out.at(-1);
    this.#ejected = {
      enabled,
      paths: out.length === 0 ? none : new Set(out.slice(0, limit)),
      from: now,
      until: last === undefined ? Number.POSITIVE_INFINITY : until(last),
    };
    return this.#ejected.paths;
  }

  /** Forgets an instance. If it registers again later, it begins anew. */
  forget(path: string): void {
    this.#records.delete(path);
    this.#ejected = undefined;
  }

  #judge(record: TrackRecord, enabled: readonly string[], now: number): boolean {
    if (this.#policy === undefined) return false;
    const { failures, ejectionMs, maxEjectionMs, maxFraction } = this.#policy;
    // After an ejection, one failure is enough for the next one, until a call succeeds.
    const tolerated = record.ejections > 0 ? 1 : failures;
    const isFull = this.ejected(enabled, now).size + 1 > Math.floor(enabled.length * maxFraction);
    if (record.failures < tolerated || isFull) return false;
    record.ejectedUntil = now + Math.min(ejectionMs * 2 ** record.ejections, maxEjectionMs);
    record.ejections++;
    record.failures = 0;
    this.#ejected = undefined;
    return true;
  }

  #of(path: string): TrackRecord {
    let record = this.#records.get(path);
    if (record === undefined) {
      record = { lastPick: 0, outstanding: 0, failures: 0, ejections: 0, ejectedUntil: 0 };
      this.#records.set(path, record);
    }
    return record;
  }
}

const none: ReadonlySet<string> = new Set();

/** The rules for ejecting an instance that fails its callers. */
export interface EjectionPolicy {
  /** The number of failures in a row that eject an instance, at least 1. Default 5. */
  readonly failures?: number | undefined;
  /** The length of the first ejection, milliseconds; it doubles each time after that. Default 30 000. */
  readonly ejectionMs?: number | undefined;
  /** The longest ejection, milliseconds. Default 300 000. */
  readonly maxEjectionMs?: number | undefined;
  /** The share of the enabled instances that may be ejected at once, as a fraction from 0 to 1; rounded down. Default 0.5. */
  readonly maxFraction?: number | undefined;
}

const policyNames: OptionNames<EjectionPolicy> = defineOptions({
  failures: true,
  ejectionMs: true,
  maxEjectionMs: true,
  maxFraction: true,
});

export type ResolvedEjectionPolicy = { readonly [Key in keyof EjectionPolicy]-?: number };

/** @throws InvalidArgumentError */
export function resolvedPolicy(policy: EjectionPolicy): ResolvedEjectionPolicy {
  checkOptions(policy, policyNames, { op: "discover: ejection" });
  const { failures = 5, ejectionMs = 30_000, maxEjectionMs = 300_000, maxFraction = 0.5 } = policy;
  const refuse = (option: string, wanted: string): never => {
    throw new InvalidArgumentError(`ejection.${option} is not ${wanted}`, { op: "discover" });
  };
  if (!(Number.isInteger(failures) && failures >= 1)) refuse("failures", "a whole number from 1 up");
  if (!(ejectionMs >= 0)) refuse("ejectionMs", "a number of milliseconds from 0 up");
  if (!(maxEjectionMs >= 0)) refuse("maxEjectionMs", "a number of milliseconds from 0 up");
  if (!(maxFraction >= 0 && maxFraction <= 1)) refuse("maxFraction", "a number from 0 to 1");
  return { failures, ejectionMs, maxEjectionMs, maxFraction };
}

/** A value, a list of allowed values, or a function that accepts values. */
export type Criterion = string | readonly string[] | ((value: string) => boolean);

/** Criteria that must all hold. */
export interface FilterCriteria<Payload = unknown> {
  /** `zone` in the payload or, for Spring Cloud, in its `metadata`. */
  readonly zone?: Criterion | undefined;
  /** `version`, in the same places. */
  readonly version?: Criterion | undefined;
  /** A function that accepts payloads, or an object whose fields the payload must have with the same values, at any depth. */
  readonly payload?: ((payload: Payload) => boolean) | Readonly<Record<string, unknown>> | undefined;
}

const criteriaNames: OptionNames<FilterCriteria> = defineOptions({ zone: true, version: true, payload: true });

/** The rule for the instances that count. */
export type InstanceFilter<Payload = unknown> =
  | FilterCriteria<Payload>
  | ((instance: ServiceInstance<Payload>) => boolean);

/** @throws InvalidArgumentError */
export function checkFilter<Payload>(filter: InstanceFilter<Payload> | undefined, op: string): void {
  if (typeof filter === "object") checkOptions(filter as FilterCriteria, criteriaNames, { op: `${op}: filter` });
}

export function isWanted<Payload>(
  instance: ServiceInstance<Payload>,
  filter: InstanceFilter<Payload> | undefined,
): boolean {
  if (filter === undefined) return true;
  if (typeof filter === "function") return filter(instance);
  const { zone, version, payload } = filter;
  if (zone !== undefined && !meets(labelOf(instance.payload, "zone"), zone)) return false;
  if (version !== undefined && !meets(labelOf(instance.payload, "version"), version)) return false;
  if (payload === undefined) return true;
  return typeof payload === "function" ? payload(instance.payload) : contains(instance.payload, payload);
}

/** The filter as text if it contains no function, because only then its result never changes. */
function dataIn(filter: InstanceFilter<never>): string | undefined {
  return typeof filter !== "function" && isData(filter) ? JSON.stringify(filter) : undefined;
}

/** Whether JSON keeps the value distinct from all others. */
function isData(value: unknown): boolean {
  if (typeof value === "number") return Number.isFinite(value) && !Object.is(value, -0);
  if (typeof value !== "object" || value === null) return ["string", "boolean", "object"].includes(typeof value);
  const isPlain = Array.isArray(value) || isPlainObject(value);
  return isPlain && Object.values(value).every(isData);
}

function labelOf(payload: unknown, label: "zone" | "version"): string | undefined {
  const own = fieldOf(payload, label) ?? fieldOf(fieldOf(payload, "metadata"), label);
  return typeof own === "string" || typeof own === "number" ? String(own) : undefined;
}

function fieldOf(value: unknown, key: string): unknown {
  if (typeof value !== "object" || value === null || !Object.hasOwn(value, key)) return undefined;
  return (value as Readonly<Record<string, unknown>>)[key];
}

function meets(label: string | undefined, criterion: Criterion): boolean {
  if (label === undefined) return false;
  if (typeof criterion === "function") return criterion(label);
  return typeof criterion === "string" ? label === criterion : criterion.includes(label);
}

function contains(value: unknown, pattern: unknown): boolean {
  if (typeof pattern !== "object" || pattern === null) return Object.is(value, pattern);
  return Object.entries(pattern).every(([key, wanted]) => contains(fieldOf(value, key), wanted));
}
