import { computed, type ReadonlySignal, signal } from "@preact/signals";

const moment = signal(Date.now());
let aheadMs = 0;

const stoppedAtMs = signal<number | undefined>(undefined);

/** The inspector's time in milliseconds since the epoch, updated every second. The device's own clock may be wrong. */
export const wallClock: ReadonlySignal<number> = moment;

/** The time that the page's data describes. It stops during an outage, because a hold may have ended since. */
export const now: ReadonlySignal<number> = computed(() => stoppedAtMs.value ?? moment.value);

/** Ticks every three seconds, to reload the data that the updates do not contain. */
export const beat: ReadonlySignal<number> = computed(() => Math.floor(now.value / 3_000));

/** Stops `now` at a time, or restarts it. */
export function stopClock(atMs: number | undefined): void {
  stoppedAtMs.value = atMs;
}

/** Synchronizes the clock with the inspector's. */
export function setClock(atMs: number): void {
  aheadMs = atMs - Date.now();
  moment.value = atMs;
}

export function preciseNow(): number {
  return Date.now() + aheadMs;
}

setInterval(() => {
  if (!document.hidden) moment.value = preciseNow();
}, 1000);
