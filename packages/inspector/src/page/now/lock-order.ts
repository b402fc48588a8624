import { computed, type ReadonlySignal } from "@preact/signals";
import type { LockItem } from "../../view.ts";
import { now } from "../clock.ts";
import { holdsSince, type ItemState, listOf } from "../state.ts";
import { LockRanking } from "./lock-ranking.ts";

type Rows = readonly ItemState<LockItem>[];

const ranking = new LockRanking();
let shown: Rows = [];
let isTouch = false;

document.addEventListener("pointerover", ({ pointerType }) => (isTouch = pointerType === "touch"));

/** Whether the user may be about to act on a row. After a touch, `:hover` persists without a pointer. */
function isInUse(): boolean {
  const active = "#lock .rows :focus-visible, #lock dialog[open]";
  return document.querySelector(isTouch ? active : `${active}, #lock .rows:hover`) !== null;
}

/** Even a caller that finds free permits passes through the semaphore's wait queue. */
function hasWaiters({ waiting: [first], permits = 0, limit = 0 }: LockItem): boolean {
  return first !== undefined && (permits >= limit || now.value - first.sinceMs > 1_000);
}

/** The locks in the order of `LockRanking`. While the list is in use, its rows stay in place and new ones go last. */
export const orderedLocks: ReadonlySignal<Rows> = computed(() => {
  const facts = listOf("lock").value.map((state) => {
    const lock = state.isGone.value ? undefined : state.item.value;
    const holders = lock?.holders ?? [];
    const heldSinceMs = holders.length === 0 ? undefined : Math.min(...holders.map(holdsSince));
    return { state, path: state.path, hasWaiters: lock !== undefined && hasWaiters(lock), heldSinceMs };
  });
  const rows = ranking.sort(facts, now.value).map(({ state }) => state);
  if (isInUse()) {
    const positions = new Map(shown.map(({ path }, index) => [path, index]));
    rows.sort((a, b) => (positions.get(a.path) ?? shown.length) - (positions.get(b.path) ?? shown.length));
  }
  // An unchanged order must not render the list again.
  if (rows.length !== shown.length || rows.some((row, index) => row !== shown[index])) shown = rows;
  return shown;
});
