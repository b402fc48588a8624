import { type ReadonlySignal, signal } from "@preact/signals";

const moment = signal(Date.now());
let aheadMs = 0;

/** The inspector's time in milliseconds since the epoch, updated every second. The device's own clock may be wrong. */
export const now: ReadonlySignal<number> = moment;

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
