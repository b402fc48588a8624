import { isDeepStrictEqual } from "node:util";
import type { CachedNode } from "@quorate/core";
import { nodeName, parentPath } from "@quorate/core/internal";
import type { Item, Participant, Problem } from "../../view.ts";
import { keyOf } from "../items.ts";
import { foreignQueuePathOf } from "../layouts/foreign-queue.ts";
import type { Condition, DiagnosisContext } from "./condition.ts";
import { conditionAfterRemoval, conditionsOf, problemOf } from "./diagnose.ts";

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
  readonly #context: Omit<DiagnosisContext, "nowMs">;
  readonly #itemAt: (kind: Item["kind"], path: string) => Item | undefined;
  /** The items that have a condition, by key. */
  readonly #entries = new Map<string, Entry>();
  /** The items to diagnose again, by key, in their last known state. */
  readonly #changed = new Map<string, Item>();
  /** By the path of an existing queue or group of shards. */
  readonly #deletions = new Map<string, number>();
  readonly #removed = new Set<string>();
  #isFirst = true;

  constructor(
    context: Omit<DiagnosisContext, "nowMs" | "observed">,
    itemAt: (kind: Item["kind"], path: string) => Item | undefined,
    heldSinceMs: (holder: Participant) => number | undefined,
  ) {
    this.#context = { ...context, observed: { heldSinceMs, lastDeletionMs: (path) => this.#deletions.get(path) } };
    this.#itemAt = itemAt;
  }

  /** When `refresh()` has work again. */
  get nextMs(): number {
    if (this.#changed.size > 0) return 0;
    let earliestMs = Number.POSITIVE_INFINITY;
    for (const { nextMs } of this.#entries.values()) earliestMs = Math.min(earliestMs, nextMs);
    return earliestMs;
  }

  /** Marks an item whose znodes have changed or are gone. */
  changed(item: Item): void {
    this.#changed.set(keyOf(item.kind, item.path), item);
  }

  deleted({ path }: CachedNode, nowMs: number): void {
    const directory = parentPath(path);
    const isPart = ["items", "claims", "members"].includes(nodeName(directory));
    const home = foreignQueuePathOf(path) ?? (isPart ? parentPath(directory) : undefined);
    if (home !== undefined && (this.#itemAt("queue", home) ?? this.#itemAt("shards", home)) !== undefined) {
      this.#deletions.set(home, nowMs);
    }
  }

  /** Works for at most 50 ms. Returns all problems, sorted by path, or undefined if they have not changed. */
  refresh(nowMs: number): readonly Problem[] | undefined {
    for (const { item, nextMs } of this.#entries.values()) if (nextMs <= nowMs) this.changed(item);
    const startedAt = performance.now();
    let isChanged = false;
    for (const [key, item] of this.#changed) {
      if (performance.now() - startedAt > maxStepMs) break;
      this.#changed.delete(key);
      const before = this.#entries.get(key);
      const entry = this.#diagnose(key, item, before, nowMs);
      if (entry.conditions.length === 0) this.#entries.delete(key);
      else this.#entries.set(key, entry);
      isChanged ||= !isDeepStrictEqual(entry.problems, before?.problems ?? []);
    }
    if (this.#changed.size === 0) this.#isFirst = false;
    if (!isChanged) return undefined;
    const problems = [...this.#entries.values()].flatMap((entry) => entry.problems);
    return problems.sort((a, b) => (a.path < b.path ? -1 : Number(a.path > b.path))).slice(0, maxProblems);
  }

  #diagnose(key: string, last: Item, before: Entry | undefined, nowMs: number): Entry {
    const current = this.#itemAt(last.kind, last.path);
    const item = current ?? last;
    const forgetMs = current === undefined ? (before?.forgetMs ?? nowMs + rememberMs) : undefined;
    this.#removed.delete(key);
    const found =
      forgetMs === undefined
        ? conditionsOf(item, { ...this.#context, nowMs })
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
    this.#deletions.delete(item.path);
    const condition = conditionAfterRemoval(item);
    // A directory that has gained other children was misjudged while it was empty.
    const isMisjudged = item.kind !== "shards" && this.#context.tree.children(item.path).length > 0;
    if (condition === undefined || !isRecent || isMisjudged || this.#removed.size >= maxProblems) return [];
    this.#removed.add(key);
    return [condition];
  }
}
