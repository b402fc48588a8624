import { computed, type ReadonlySignal } from "@preact/signals";
import type { Item, ItemKind, Problem } from "../../view.ts";
import { byKind, problems } from "../state.ts";
import { groupsOf } from "./triage.ts";

const byItem = computed(() => {
  const found = new Map<string, readonly Problem[]>();
  for (const problem of problems.value) {
    const key = `${problem.kind} ${problem.path}`;
    found.set(key, [...(found.get(key) ?? []), problem]);
  }
  return found;
});

/** The problems that the inspector has reported for an item. */
export function problemsOf({ kind, path }: Pick<Item, "kind" | "path">): readonly Problem[] {
  return byItem.value.get(`${kind} ${path}`) ?? [];
}

export function isFailure(outcome: string | undefined): boolean {
  return outcome === "failed" || outcome === "interrupted";
}

/** The summaries of all current problems, by kind, the worst first. */
export const problemsByKind: Readonly<Record<ItemKind, ReadonlySignal<readonly string[]>>> = byKind((kind) =>
  computed(() =>
    groupsOf(problems.value.filter((problem) => problem.kind === kind)).flatMap((group, index) => {
      const summaries = group.problems.map(({ summary }) => summary);
      // A tile shows the first summary after its total, where an adjective would describe all items.
      const isAdjective = summaries[0] === "rejected" || summaries[0] === "overdue";
      return index === 0 && isAdjective ? `${summaries.length} ${summaries[0]}` : summaries;
    }),
  ),
);
