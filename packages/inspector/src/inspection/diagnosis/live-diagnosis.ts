import { isDeepStrictEqual } from "node:util";
import type { CachedNode } from "@quorate/core";
import { elapsedSince, nodeName, parentPath, timers } from "@quorate/core/internal";
import { compareSeverity } from "../../severity.ts";
import type { Item, Participant, Problem } from "../../view.ts";
import { keyOf } from "../items.ts";
import { foreignQueuePathOf } from "../layouts/foreign-queue.ts";
import type { Condition, DiagnosisContext } from "./condition.ts";
import { conditionAfterRemoval, conditionsOf, problemOf } from "./diagnose.ts";
import { ObservedProgress } from "./observed-progress.ts";

/** How long a condition with a fingerprint must last. */
const confirmMs = 1_000;
/** How long the problem of a removed election, service or group of shards stays listed. */
const rememberMs = 15 * 60_000;
/** Limits both the list and the removed items that are remembered. */
const maxProblems = 1_000;
const maxStepMs = 50;

interface Entry {
  readonly item: Item;
  readonly conditions: readonly (Condition & { readonly confirmedMs: number })[];
  /** Set once the item has been removed. */
  readonly forgetMs: number | undefined;
  readonly problems: readonly Problem[];
  /** When the problems may change although no znode does. */
  readonly nextMs: number;
}

/** Keeps the list of problems current while a tree is watched. All times are the servers'. */
export class LiveDiagnosis {
  readonly #context: Omit<DiagnosisContext, "nowMs" | "readMs">;
  readonly #itemAt: (kind: Item["kind"], path: string) => Item | undefined;
  /** The items that have a condition, by key. */
  readonly #entries = new Map<string, Entry>();
  /** The items to diagnose again, by key, in their last known state. */
  readonly #changed = new Map<string, Item>();
  #processedCount = 0;
  /** By the path of an existing queue or group of shards. */
  readonly #progress = new Map<string, ObservedProgress>();
  readonly #createdAt = timers.performance.now();
  #readMs = 0;
  readonly #removed = new Set<string>();
  #isFirst = true;

  constructor(
    context: Omit<DiagnosisContext, "nowMs" | "readMs" | "observed">,
    itemAt: (kind: Item["kind"], path: string) => Item | undefined,
    heldSinceMs: (holder: Participant) => number | undefined,
  ) {
    const observed: DiagnosisContext["observed"] = {
      heldSinceMs,
      lastDeletionMs: (path, directory) => this.#progress.get(path)?.lastDeletionMs(directory),
      firstAttemptMs: (path) => this.#progress.get(path)?.firstAttemptMs,
    };
    this.#context = { ...context, observed };
    this.#itemAt = itemAt;
  }

  /** Returns a function that tells whether `refresh()` has yet to process a change that is pending now. */
  trackPending(): () => boolean {
    // `refresh()` processes the changes in the order of their arrival.
    const end = this.#processedCount + this.#changed.size;
    return () => this.#processedCount < end;
  }

  /** When `refresh()` has work again. */
  get nextMs(): number {
    if (this.#changed.size > 0) return 0;
    let earliestMs = Number.POSITIVE_INFINITY;
    for (const { nextMs } of this.#entries.values()) earliestMs = Math.min(earliestMs, nextMs);
    return earliestMs;
  }

  /** Marks an item whose znodes have changed or are gone. */
  onChange(item: Item): void {
    this.#changed.set(keyOf(item.kind, item.path), item);
  }

  deleted(znode: CachedNode, nowMs: number): void {
    const directory = parentPath(znode.path);
    const isPart = /^(?:items|claims|members|\d{1,4})$/.test(nodeName(directory));
    const home = foreignQueuePathOf(znode.path) ?? (isPart ? parentPath(directory) : undefined);
    if (home === undefined || (this.#itemAt("queue", home) ?? this.#itemAt("shards", home)) === undefined) return;
    const progress = this.#progress.get(home) ?? new ObservedProgress();
    this.#progress.set(home, progress);
    progress.onDeleted(znode, nowMs);
  }

  /** Works for at most 50 ms. Returns all problems, sorted by path, or undefined if they have not changed. */
  refresh(nowMs: number): readonly Problem[] | undefined {
    // The estimate of the servers' clock jumps at the first write that the watch sees.
    const readMs = Math.floor(nowMs - elapsedSince(this.#createdAt));
    const hasJumped = Math.abs(readMs - this.#readMs) > confirmMs;
    if (hasJumped) this.#readMs = readMs;
    for (const { item, nextMs } of this.#entries.values()) if (hasJumped || nextMs <= nowMs) this.onChange(item);
    const startedAt = performance.now();
    let isChanged = false;
    for (const [key, item] of this.#changed) {
      if (performance.now() - startedAt > maxStepMs) break;
      this.#changed.delete(key);
      this.#processedCount++;
      const before = this.#entries.get(key);
      const entry = this.#diagnose(key, item, before, nowMs);
      if (entry.conditions.length === 0) this.#entries.delete(key);
      else this.#entries.set(key, entry);
      isChanged ||= !isDeepStrictEqual(entry.problems, before?.problems ?? []);
    }
    if (this.#changed.size === 0) this.#isFirst = false;
    if (!isChanged) return undefined;
    const problems = [...this.#entries.values()].flatMap((entry) => entry.problems);
    return worstOf(problems).sort((a, b) => (a.path < b.path ? -1 : Number(a.path > b.path)));
  }

  #diagnose(key: string, last: Item, before: Entry | undefined, nowMs: number): Entry {
    const current = this.#itemAt(last.kind, last.path);
    const item = current ?? last;
    const forgetMs = current === undefined ? (before?.forgetMs ?? nowMs + rememberMs) : undefined;
    this.#removed.delete(key);
    this.#progress.get(item.path)?.settle(this.#context.tree, item.path);
    const found =
      forgetMs === undefined
        ? conditionsOf(item, { ...this.#context, nowMs, readMs: this.#readMs })
        : this.#afterRemoval(key, item, nowMs < forgetMs);
    const conditions = found.map((condition) => {
      const { code, fingerprint } = condition;
      const same = before?.conditions.find(
        (other) => other.code === code && (current === undefined || other.fingerprint === fingerprint),
      );
      const isCertain = fingerprint === undefined || this.#isFirst;
      return { ...condition, confirmedMs: same?.confirmedMs ?? (isCertain ? 0 : nowMs + confirmMs) };
    });
    const startOf = ({ fromMs = 0, confirmedMs }: Entry["conditions"][number]): number => Math.max(fromMs, confirmedMs);
    const problems = conditions.filter((one) => startOf(one) <= nowMs).map((one) => problemOf(item, one));
    const nextMs = Math.min(
      forgetMs ?? Number.POSITIVE_INFINITY,
      ...conditions.map(startOf).filter((ms) => ms > nowMs),
    );
    return { item, conditions, forgetMs, problems, nextMs };
  }

  #afterRemoval(key: string, item: Item, isRecent: boolean): readonly Condition[] {
    this.#progress.delete(item.path);
    const condition = conditionAfterRemoval(item);
    // A directory that has gained other children was misjudged while it was empty.
    const isMisjudged = item.kind !== "shards" && this.#context.tree.children(item.path).length > 0;
    if (condition === undefined || !isRecent || isMisjudged || this.#removed.size >= maxProblems) return [];
    this.#removed.add(key);
    return [condition];
  }
}

/** Limits the list to the worst problems of each code, so that many problems of one kind do not hide another kind. */
function worstOf(problems: Problem[]): Problem[] {
  if (problems.length <= maxProblems) return problems;
  const counts = new Map<string, number>();
  const ranked = problems.sort(compareSeverity).map((problem) => {
    const rank = counts.get(problem.code) ?? 0;
    counts.set(problem.code, rank + 1);
    return { problem, rank };
  });
  return ranked
    .sort((a, b) => a.rank - b.rank)
    .slice(0, maxProblems)
    .map(({ problem }) => problem);
}
