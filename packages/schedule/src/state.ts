import type { Client, Stat, Znode } from "@quorate/core";
import {
  type CompareAndSetTransaction,
  callOptionNames,
  checkClient,
  codecOf,
  Format,
  isSameWrite,
  joinPath,
  parseJson,
  type Schema,
  validatePath,
} from "@quorate/core/internal";
import {
  type CallOptions,
  InvalidValueError,
  ignoreNoNode,
  readNewest,
  TypedValue,
  withDeadline,
} from "@quorate/core/recipe";
import { type Started, startedIn } from "./started.ts";
import type { Timetable } from "./timetable.ts";
import { instantIn } from "./wall-clock.ts";

/**
 * - `running`: it has not ended yet.
 * - `done`, `failed`: the body returned, or threw an error.
 * - `ended`: it has ended with an unknown result, because node-cron does not report one, or because the callback returned after
 *   it had lost its lease for the second time by blocking the event loop.
 * - `interrupted`: the process died or lost its hold before the body had ended. It may have done everything, or nothing.
 * - `skipped`: the rules of the schedule left it out.
 */
export type FireOutcome = "running" | "done" | "failed" | "ended" | "interrupted" | "skipped";

/** The record of one fire. */
export interface FireRecord {
  /** The scheduled time. */
  readonly at: Date;
  /** The process that ran it, or that left it out. */
  readonly by: string;
  /** The time by the servers' clock; undefined if the fire was left out. */
  readonly startedAt?: Date | undefined;
  /** The time by the servers' clock; undefined unless the body has ended and the process could record it. */
  readonly endedAt?: Date | undefined;
  readonly outcome: FireOutcome;
}

/** The stored form of a record. */
export interface StoredFire extends FireRecord {
  /** The name, in the schedule's directory, of the ephemeral znode that exists for as long as the fire may run. */
  readonly run?: string | undefined;
}

/** The known state of a schedule: the data of its znode `state`, as JSON. */
export interface ScheduleState {
  /** Missing if another scheduler keeps the time. */
  readonly timetable?: Timetable | undefined;
  /** All fires up to this time are decided. */
  readonly settledUntil: Date;
  /** The last fires, the oldest first. */
  readonly fires: readonly StoredFire[];
  /** Missing in a state that an earlier release wrote. */
  readonly started?: Started | undefined;
  /** The czxid and version that the znode has with this data. A copy of the data, such as an imported one, has others. */
  readonly revision?: string | undefined;
}

const outcomes: ReadonlySet<unknown> = new Set<FireOutcome>([
  "running",
  "done",
  "failed",
  "ended",
  "interrupted",
  "skipped",
]);

const schema: Schema<ScheduleState> = {
  "~standard": {
    validate: (value) => {
      const state = stateIn(value);
      return state === undefined ? { issues: [{ message: "is no state of a schedule" }] } : { value: state };
    },
  },
};

type Stored<T> = { readonly [Key in keyof T]?: unknown };

/** With these limits a state fits into a znode. */
const maxFires = 1000;
const maxNameLength = 300;

function stateIn(value: unknown): ScheduleState | undefined {
  const stored = (value ?? {}) as Stored<ScheduleState>;
  const settledUntil = instantIn(stored.settledUntil);
  const timetable = timetableIn(stored.timetable);
  if (settledUntil === undefined || (stored.timetable !== undefined && timetable === undefined)) return undefined;
  if (!Array.isArray(stored.fires) || stored.fires.length > maxFires) return undefined;
  const fires = stored.fires.map(fireIn);
  if (!fires.every((fire) => fire !== undefined)) return undefined;
  const revision = typeof stored.revision === "string" ? stored.revision : undefined;
  return { timetable, settledUntil, fires, started: startedIn(stored.started), revision };
}

function timetableIn(value: unknown): Timetable | undefined {
  const { cron, timeZone, every } = (value ?? {}) as Stored<Timetable>;
  if (cron === undefined) return typeof every === "string" ? { every } : undefined;
  return typeof cron === "string" && typeof timeZone === "string" ? { cron, timeZone } : undefined;
}

function isName(value: unknown): value is string {
  return typeof value === "string" && value.length <= maxNameLength;
}

function fireIn(value: unknown): StoredFire | undefined {
  const { at, by, startedAt, endedAt, outcome, run } = (value ?? {}) as Stored<StoredFire>;
  const time = instantIn(at);
  if (time === undefined || !isName(by) || !outcomes.has(outcome)) return undefined;
  if (run !== undefined && !isName(run)) return undefined;
  const [start, end] = [startedAt, endedAt].map(instantIn);
  return { at: time, by, startedAt: start, endedAt: end, outcome: outcome as FireOutcome, run };
}

/** The znode of a schedule holds something other than a schedule's state. */
export class ScheduleInvalidError extends InvalidValueError {
  static override readonly name: string = "ScheduleInvalidError";
  readonly code = "SCHEDULE_INVALID";
}

export type StateValue = TypedValue<ScheduleState, ScheduleInvalidError>;

/**
 * The state of the schedule at this path. It has a znode of its own below the path, because the servers remove an empty directory together with
 * its data.
 */
export function stateAt(client: Client, path: string): StateValue {
  const format = new Format(codecOf("json", { op: "schedule", path }), schema);
  return new TypedValue(client, joinPath(path, "state"), { format, InvalidError: ScheduleInvalidError });
}

/**
 * The state that the servers know now. Fires whose process has died count as interrupted. Undefined if there is no schedule.
 *
 * @throws ScheduleInvalidError; as any read
 */
async function readState(client: Client, path: string, callOptions: CallOptions): Promise<ScheduleState | undefined> {
  const stored = stateAt(client, path);
  const read = async (): Promise<ScheduleState | undefined> => {
    const node = await readNewest(client, stored.path, callOptions);
    return node && (await stored.valueIn(node, "history")).value;
  };
  const state = await read();
  if (!state?.fires.some(isRunning)) return state;
  const present = new Set(await client.children(path, callOptions));
  const gone = new Set(state.fires.filter(({ run = "" }) => !present.has(run)).map(({ run }) => run));
  // A fire that ended meanwhile was recorded before its znode went, so this second read has its record.
  const now = await read();
  return now && { ...now, fires: now.fires.map((fire) => (gone.has(fire.run) ? unlessEnded(fire) : fire)) };
}

export function isRunning({ outcome }: FireRecord): boolean {
  return outcome === "running";
}

/** The record of a fire whose process is gone. */
export function unlessEnded(fire: StoredFire): StoredFire {
  return isRunning(fire) ? { ...fire, outcome: "interrupted" } : fire;
}

/** Writes over this version of the znode and over no other. */
export type StateWrite = (data: Uint8Array, version: number, callOptions: CallOptions) => Promise<Stat>;

/**
 * A write that records this run. The run's name in the state proves whether a write without an answer was applied.
 * A record that was lost
 * together with the znode counts as a conflict: its callback has not started, so the run may be claimed again.
 */
export function runWrite(
  client: Client,
  state: StateValue,
  { base, run, bounds }: { readonly base: Znode | undefined; readonly run: string; readonly bounds: CallOptions },
  set: StateWrite,
): CompareAndSetTransaction {
  const { path } = state;
  return {
    commit: async (data, writing) => {
      if (base !== undefined) return set(data, base.stat.version, writing);
      return (await client.create(path, data, { ...bounds, parents: "container" })).stat;
    },
    fate: async () => {
      const node = await ignoreNoNode(client.get(path, bounds));
      const reading = await state.read(node, "run");
      const isWritten = reading.kind === "value" && reading.value.fires.some((fire) => fire.run === run);
      if (node !== undefined && isWritten) return { kind: "written", stat: node.stat };
      const isUnchanged = isSameWrite(node?.stat, base?.stat);
      return { kind: isUnchanged ? "not-applied" : "overtaken" };
    },
  };
}

/**
 * The schedule in the data of a znode `state`, for tools that follow many schedules. Undefined if the data is no schedule.
 *
 * @param names the names beside it, in the schedule's directory: they show whether a fire still runs
 */
export function scheduleIn(data: Uint8Array | null, names: readonly string[]): StoredSchedule | undefined {
  const state = stateIn(parsed(data));
  if (state === undefined) return undefined;
  const present = new Set(names);
  const fires = state.fires.map((fire) => (present.has(fire.run ?? "") ? fire : unlessEnded(fire)));
  return { timetable: state.timetable, history: fires.map(publicRecord).toReversed() };
}

function parsed(data: Uint8Array | null): unknown {
  try {
    return parseJson(Buffer.from(data ?? []).toString());
  } catch {
    return undefined;
  }
}

function publicRecord({ at, by, startedAt, endedAt, outcome }: StoredFire): FireRecord {
  return { at, by, startedAt, endedAt, outcome };
}

/** A schedule as the servers know it. */
export interface StoredSchedule {
  /** Undefined if another scheduler keeps the time, such as node-cron. */
  readonly timetable: Timetable | undefined;
  /** The last fires, newest first. */
  readonly history: FireRecord[];
}

/**
 * The schedule at this path, for clients that do not take part in it. Undefined if there is none.
 *
 * @throws ScheduleInvalidError if the znode holds something else; as any read
 */
export function readSchedule(
  client: Client,
  path: string,
  callOptions: CallOptions = {},
): Promise<StoredSchedule | undefined> {
  validatePath(path, "schedule");
  return withDeadline(callOptions, { op: "history", path, options: callOptionNames }, async (inner) => {
    checkClient(client, { op: "history", path });
    const state = await readState(client, path, inner);
    return state && { timetable: state.timetable, history: state.fires.map(publicRecord).toReversed() };
  });
}
