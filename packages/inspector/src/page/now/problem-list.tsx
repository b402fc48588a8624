import type { JSX } from "preact";
import type { Advice } from "../../advice.ts";
import type { Item, Problem } from "../../view.ts";
import { AdviceText } from "../advice-text.tsx";
import { now } from "../clock.ts";
import { escapeLine } from "../escape.ts";
import { duration } from "../format.ts";
import { Fold } from "../parts.tsx";
import { linkToRow } from "../route.ts";
import { allowChanges, itemOf, problems } from "../state.ts";
import { problemMatches } from "./filter.ts";
import { showLinkedRow } from "./linked-row.ts";
import { problemsOf } from "./problems.ts";
import { buttonAdvice, groupsOf, type ProblemGroup } from "./triage.ts";

const shownInGroup = 3;

/** The problems that match the filter, by kind, with what to do about them. */
export function ProblemList(): JSX.Element | null {
  const groups = groupsOf(problems.value.filter(problemMatches));
  if (groups.length === 0) return null;
  return (
    <section class="problems" aria-label="Problems">
      {groups.map((group) => (
        <Group key={group.title} {...group} />
      ))}
    </section>
  );
}

function adviceFor(problem: Problem): Advice {
  return (allowChanges.value ? buttonAdvice(problem, itemOf(problem)) : undefined) ?? problem.advice;
}

/** Undefined for advice with a command. A command acts on one path, so it belongs in that path's row. */
function plainText(advice: Advice): string | undefined {
  return advice.every((part) => typeof part === "string") ? advice.join("") : undefined;
}

function Group({ title, problems: all }: ProblemGroup): JSX.Element {
  const advice = all[0] && plainText(adviceFor(all[0]));
  return (
    <div class="problem-group">
      <div>
        <h2>
          {title} <span class="count">{all.length}</span>
        </h2>
        {advice !== undefined && <p class="muted">{advice}</p>}
      </div>
      <div>
        <Fold
          name={title}
          as="problem-rows"
          first={shownInGroup}
          all={all}
          row={(one) => <ProblemRow key={one.path} problem={one} groupAdvice={advice} />}
        />
      </div>
    </div>
  );
}

interface ProblemRowProps {
  readonly problem: Problem;
  readonly groupAdvice: string | undefined;
}

function ProblemRow({ problem, groupAdvice }: ProblemRowProps): JSX.Element {
  const { kind, path, message, sinceMs } = problem;
  const advice = adviceFor(problem);
  const link = linkToRow(kind, path);
  return (
    <li>
      {/* A link to the current URL causes no navigation. */}
      <a
        class="path"
        href={link}
        onClick={({ currentTarget }) => currentTarget.href === location.href && showLinkedRow()}
      >
        {path}
      </a>{" "}
      <span>
        {escapeLine(message)}
        {sinceMs !== undefined && <span class="age"> ({duration(now.value - sinceMs)})</span>}
      </span>
      {(groupAdvice === undefined || plainText(advice) !== groupAdvice) && <AdviceText class="muted" advice={advice} />}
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
