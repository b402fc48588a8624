import type { Stat } from "@quorate/core";
import { joinPath, tryParseJson } from "@quorate/core/internal";
import { instant, parseInstant } from "./wall-clock.ts";

// The pauses and triggers of a schedule. They have their own znode, because earlier releases drop unknown fields
// whenever they write `state`.

/** Times are server times, in milliseconds since the epoch. */
export interface Control<Time = number> {
  /** Oldest first. Only the last pause can lack an end. */
  readonly pauses: readonly { readonly from: Time; readonly to?: Time | undefined }[];
  /** Oldest first. Started triggers stay for a while, so that a caller can find its own after a lost response. */
  readonly triggers: readonly Trigger<Time>[];
}

export interface Trigger<Time = number> {
  readonly id: string;
  readonly at: Time;
  readonly started?: true | undefined;
}

/**
 * Stands for the time of the write that stores it, which is the znode's `mtime`. The next write replaces it with that
 * time. So no client's clock is involved, and a pause starts at the moment at which the servers order it.
 */
const writeTime = "mtime";

export type ControlUpdate = Control<number | typeof writeTime>;

/** The parts of the `control` znode that are needed to decode it. */
export interface ControlNode {
  readonly data: Uint8Array | null;
  readonly stat: Pick<Stat, "mtime">;
}

export const noControl: Control = { pauses: [], triggers: [] };

/** The number of triggers that can wait, and the number of started ones that are kept. */
export const maxTriggers = 100;
const maxPauses = 100;
const maxIdLength = 36;

/** All processes watch `control`. It is a separate znode, so deleting or editing `state` does not affect it. */
export function controlPath(path: string): string {
  return joinPath(path, "control");
}

/** Undefined unless the schedule is paused. */
export function pausedSince({ pauses }: Control): number | undefined {
  const last = pauses.at(-1);
  return last?.to === undefined ? last?.from : undefined;
}

export function pendingTriggers({ triggers }: Control): Trigger[] {
  return triggers.filter(({ started }) => started !== true);
}

/** Beyond `maxPauses` the two oldest pauses are merged, which can skip a missed run but never starts a paused one. */
export function withPause(control: Control): ControlUpdate {
  const [oldest, second, ...others] = control.pauses;
  const isFull = oldest !== undefined && second !== undefined && control.pauses.length >= maxPauses;
  const pauses = isFull ? [{ from: oldest.from, to: second.to }, ...others] : control.pauses;
  return { ...control, pauses: [...pauses, { from: writeTime }] };
}

export function withResume(control: Control): ControlUpdate {
  return { ...control, pauses: control.pauses.map(({ from, to }) => ({ from, to: to ?? writeTime })) };
}

export function withTrigger(control: Control, id: string): ControlUpdate {
  const started = control.triggers.filter((trigger) => trigger.started).slice(-maxTriggers);
  return { ...control, triggers: [...started, ...pendingTriggers(control), { id, at: writeTime }] };
}

export function withTriggerStarted(control: Control, id: string): Control {
  const triggers = control.triggers.map((other): Trigger => (other.id === id ? { ...other, started: true } : other));
  return { ...control, triggers };
}

export function encodeControl({ pauses, triggers }: ControlUpdate): Uint8Array {
  const format = (_key: string, value: unknown): unknown =>
    typeof value === "number" ? instant(value).toISOString() : value;
  return Buffer.from(JSON.stringify({ pauses, triggers }, format));
}

/** A missing znode has no pauses and no triggers. Returns undefined if the znode holds other data. */
export function decodeControl(node: ControlNode | undefined): Control | undefined {
  if (node === undefined) return noControl;
  const stored = (tryParseJson(node.data) ?? {}) as Fields;
  const storedPauses = listOf(stored["pauses"], maxPauses);
  const storedTriggers = listOf(stored["triggers"], 2 * maxTriggers);
  if (storedPauses === undefined || storedTriggers === undefined) return undefined;
  const timeOf = (value: unknown): number | undefined =>
    value === writeTime ? Number(node.stat.mtime) : parseInstant(value)?.getTime();

  const pauses: Control["pauses"][number][] = [];
  for (const pause of storedPauses) {
    const [from, to] = [pause["from"], pause["to"]].map(timeOf);
    const isOpen = pause["to"] === undefined && pause === storedPauses.at(-1);
    if (from === undefined || (to === undefined && !isOpen)) return undefined;
    pauses.push({ from, to });
  }
  const triggers: Trigger[] = [];
  for (const { id, at, started } of storedTriggers) {
    let time = timeOf(at);
    if (typeof id !== "string" || id.length > maxIdLength || time === undefined) return undefined;
    // Callbacks use a run's time as its key, so two triggers in one millisecond get different times.
    while (triggers.some((other) => other.at === time)) time++;
    triggers.push({ id, at: time, started: started === true || undefined });
  }
  return { pauses, triggers };
}

type Fields = Readonly<Record<string, unknown>>;

function listOf(value: unknown, maxLength: number): Fields[] | undefined {
  return Array.isArray(value) && value.length <= maxLength ? value.map((item) => (item ?? {}) as Fields) : undefined;
}
