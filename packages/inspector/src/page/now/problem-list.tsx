import type { JSX } from "preact";
import type { Item, Problem } from "../../view.ts";
import { now } from "../clock.ts";
import { duration } from "../format.ts";
import { Fold, PathLink } from "../parts.tsx";
import { problems } from "../state.ts";
import { problemsOf } from "./problems.ts";

/** Each problem, with what to do about it. */
export function ProblemList(): JSX.Element | null {
  if (problems.value.length === 0) return null;
  return (
    <section class="problems" aria-label="Problems">
      <Fold
        first={10}
        all={problems.value}
        row={(one) => <ProblemRow key={`${one.code} ${one.path}`} problem={one} />}
      />
    </section>
  );
}

function ProblemRow({ problem }: { readonly problem: Problem }): JSX.Element {
  const { kind, path, message, advice, sinceMs } = problem;
  return (
    <li>
      <p>
        {kind === "server" ? <span class="path">{path}</span> : <PathLink path={path} />}{" "}
        <span class="trouble">{message}</span>
        {sinceMs !== undefined && ` (${duration(now.value - sinceMs)})`}
      </p>
      <p class="muted">{advice}</p>
    </li>
  );
}

/** The codes of the problems that an item's row shows by itself. */
const evident: ReadonlySet<Problem["code"]> = new Set([
  "queue-failed-items",
  "schedule-run-failed",
  "election-no-candidates",
  "server-unreachable",
  "server-no-quorum",
]);

export function RowProblems({ item }: { readonly item: Item }): JSX.Element | null {
  const summaries = problemsOf(item).flatMap(({ code, summary }) => (evident.has(code) ? [] : summary));
  return summaries.length === 0 ? null : <p class="trouble row-problems">{summaries.join("; ")}</p>;
}
