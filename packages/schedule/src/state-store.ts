import type { Client, Stat, Znode } from "@quorate/core";
import { readNewest } from "@quorate/core/recipe";
import { type ScheduleSpec, tryTimesOf } from "./spec.ts";
import { rangeOf, type Started, union } from "./started.ts";
import {
  markInterrupted,
  runWrite,
  type ScheduleState,
  type StateValue,
  type StateWrite,
  type StoredRun,
  stateAt,
} from "./state.ts";
import { instant } from "./wall-clock.ts";

/** A state that is further ahead of the server clock than this was written with a wrong clock. */
const maxAheadMs = 5_000;

export function isInFuture({ settledUntil }: ScheduleState, now: number): boolean {
  return settledUntil.getTime() > now + maxAheadMs;
}

/** The process that holds the schedule's lease. All times are server times. */
interface Holder {
  /** The name of the lease's znode. */
  readonly run: string;
  readonly signal: AbortSignal;
  /** When the lease was acquired. No other process has started a run since then. */
  readonly since: number;
  now(): number;
  /** Overwrites the given version of the state, only while the lease is held. */
  readonly set: StateWrite;
}

interface Recovered {
  readonly state: ScheduleState;
  /** Whether the znode must be rewritten. */
  readonly isRepaired: boolean;
  /** The reasons, for the log. */
  readonly warnings: readonly string[];
}

/**
 * Reads and writes the `state` znode for one call of `run()`. Repairs a state that is missing, unreadable, restored or
 * in the future, and remembers enough of earlier states to avoid repeating a run.
 */
export class StateStore {
  readonly #client: Client;
  readonly #path: string;
  readonly #spec: ScheduleSpec;
  readonly #value: StateValue;
  #started: Started = [];
  #settledUntil: number | undefined;
  /** The scheduled time of the last run whose callback is known to have finished. */
  #finishedAt: number | undefined;

  constructor(client: Client, path: string, timetable: ScheduleSpec) {
    this.#client = client;
    this.#path = path;
    this.#spec = timetable;
    this.#value = stateAt(client, path);
  }

  get path(): string {
    return this.#value.path;
  }

  /** Decodes and remembers a state. Undefined if it is missing or unreadable. */
  async observe(node: Znode | undefined): Promise<ScheduleState | undefined> {
    const decoded = await this.#value.read(node, "run");
    if (decoded.kind !== "value") return undefined;
    this.#remember(decoded.value);
    return decoded.value;
  }

  /**
   * Passes the newest state to `decide`, and writes the state of its result, if there is one.
   *
   * @returns undefined if the state was repaired instead: call again
   */
  async update<Decision extends { readonly kind: string; readonly state?: ScheduleState }>(
    holder: Holder,
    decide: (state: ScheduleState) => Decision,
  ): Promise<Decision | undefined> {
    const { run, signal, set } = holder;
    const result = await this.#value.change("run", { signal }, async (write, callOptions) => {
      const base = await readNewest(this.#client, this.path, callOptions);
      const recovered = await this.#recover(base, holder.now(), holder.since);
      const decision = recovered.isRepaired ? undefined : decide(this.#withoutFinished(recovered.state));
      const next = decision === undefined ? recovered.state : decision.state;
      if (next === undefined) return { decision };
      const transaction = runWrite(this.#client, this.#value, { base, run, callOptions }, set);
      if (!(await write(base, await this.#encode(next, base), { transaction }))) return undefined;
      this.#wrote(next, recovered);
      return { decision };
    });
    return result.decision;
  }

  /**
   * Records the end of a run. Its lease may be lost by now, and the next holder may have recorded the run as
   * interrupted.
   */
  async recordEnd(
    { run, at, outcome, endedAt }: Pick<StoredRun, "run" | "at" | "outcome" | "endedAt">,
    now: () => number,
  ): Promise<void> {
    const isOpen = (record: StoredRun): boolean => record.run === run && !isFinished(record);
    try {
      await this.#value.change("record", {}, async (write, callOptions) => {
        const base = await readNewest(this.#client, this.path, callOptions);
        const recovered = await this.#recover(base, now(), now());
        const { state, isRepaired } = recovered;
        if (!isRepaired && !state.fires.some(isOpen)) return true;
        const fires = state.fires.map((record) => (isOpen(record) ? { ...record, outcome, endedAt } : record));
        const next = { ...state, fires };
        if (!(await write(base, await this.#encode(next, base), { isIdempotent: true }))) return undefined;
        this.#wrote(next, recovered);
        return true;
      });
    } finally {
      this.#finishedAt = at.getTime();
    }
  }

  /** @param undecidedFrom the time after which no run has started; used if the state is missing or unreadable */
  async #recover(node: Znode | undefined, now: number, undecidedFrom: number): Promise<Recovered> {
    const warnings: string[] = [];
    const found = await this.observe(node);
    const known = this.#settledUntil;
    let state: ScheduleState;
    if (node === undefined || found === undefined) {
      if (node !== undefined) warnings.push("replaced a state that cannot be read; runs that were due are skipped");
      else if (known !== undefined) warnings.push("the state was deleted; continuing with the next run");
      state = { timetable: this.#spec, settledUntil: instant(undecidedFrom), fires: [] };
    } else {
      state = found;
      // A restored copy does not show which runs started between the backup and the restore.
      const isCopy = found.revision !== undefined && found.revision !== revisionOf(node.stat);
      if (isCopy || this.#isOutdated(found)) {
        warnings.push("the state was restored or edited; runs that may have started before that are skipped");
        const until = Math.max(known ?? 0, found.settledUntil.getTime(), isCopy ? Number(node.stat.mtime) : 0);
        state = { ...state, settledUntil: instant(until), fires: state.fires.map(markInterrupted) };
      }
      if (found.timetable !== undefined && tryTimesOf(found.timetable) === undefined) {
        warnings.push("replaced a stored cron expression, interval or time zone that this runtime cannot read");
        state = { ...state, timetable: undefined };
      }
    }
    if (isInFuture(state, now)) {
      warnings.push(
        `the state covers runs up to ${state.settledUntil.toISOString()}, but the server time is ${instant(now).toISOString()}: ` +
          "a clock is or was wrong; continuing from the server time and skipping the runs that have already started",
      );
      const fires = state.fires.filter(({ at, outcome }) => outcome !== "skipped" || at.getTime() <= now);
      state = { ...state, settledUntil: instant(now), fires };
    }
    return { state: { ...state, started: this.#started }, isRepaired: state !== found, warnings };
  }

  /** Whether the state lacks a run that this process has seen. */
  #isOutdated(state: ScheduleState): boolean {
    const last = this.#started.at(-1)?.[1];
    return last !== undefined && last > state.settledUntil.getTime() && !rangeOf(startedBy(state), last);
  }

  /** An interrupted run is not repeated once another attempt for the same time has finished. */
  #withoutFinished(state: ScheduleState): ScheduleState {
    const fires = state.fires.map((record) =>
      record.at.getTime() === this.#finishedAt ? markInterrupted(record) : record,
    );
    return { ...state, fires };
  }

  #remember(state: ScheduleState): void {
    this.#started = union([...this.#started, ...startedBy(state)]);
    if (this.#isOutdated(state)) return;
    this.#settledUntil = state.settledUntil.getTime();
    const last = state.fires.findLast(({ outcome }) => outcome !== "skipped")?.at.getTime();
    if (state.fires.some((record) => record.at.getTime() === last && isFinished(record))) this.#finishedAt = last;
  }

  #wrote(state: ScheduleState, { warnings }: Recovered): void {
    this.#remember(state);
    for (const warning of warnings) this.#client.logger.warn(`schedule ${this.#path}: ${warning}`);
  }

  async #encode(state: ScheduleState, base: Znode | undefined): Promise<Uint8Array> {
    const revision = base && revisionOf({ czxid: base.stat.czxid, version: (base.stat.version + 1) | 0 });
    return (await this.#value.encode({ ...state, revision }, "run")).data;
  }
}

function revisionOf({ czxid, version }: Pick<Stat, "czxid" | "version">): string {
  return `${czxid}/${version}`;
}

function isFinished({ outcome }: StoredRun): boolean {
  return outcome === "done" || outcome === "failed" || outcome === "ended";
}

/** Earlier releases do not write `started`, so the history counts too. */
function startedBy({ started = [], fires }: ScheduleState): Started {
  const times = fires.filter(({ outcome }) => outcome !== "skipped").map(({ at }) => at.getTime());
  return union([...started, ...times.map((at) => [at, at] as const)]);
}
