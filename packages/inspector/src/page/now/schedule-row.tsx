import type { JSX } from "preact";
import type { Problem, ScheduleItem, ScheduleRun } from "../../view.ts";
import { ChangeButton } from "../changes.tsx";
import { now } from "../clock.ts";
import { counted, duration, shortDuration, timeOf } from "../format.ts";
import { Fold, Name, Time } from "../parts.tsx";
import { allowChanges } from "../state.ts";
import { shownAmong } from "./filter.ts";
import { isFailure, problemsOf } from "./problems.ts";
import { UserText } from "./user-text.tsx";

const shownPast = 8;
const shownNext = 3;
const shownErrors = 3;

/** Past and upcoming runs on a time axis, with a marker for the current time. */
export function ScheduleRow({ item }: { readonly item: ScheduleItem }): JSX.Element {
  const past = item.past.slice(0, shownPast);
  const stall = problemsOf(item).find(({ code }) => code === "schedule-overdue" || code === "schedule-no-processes");
  const next = stall === undefined ? item.nextMs.slice(0, shownNext) : [];
  const from = Math.min(now.value, ...past.map(({ atMs }) => atMs));
  // By the browser's clock, a past run may lie in the future.
  const span = Math.max(now.value, ...next, ...past.map(({ atMs }) => atMs)) - from || 1;
  const left = (atMs: number): { readonly left: string } => ({ left: `${(100 * (atMs - from)) / span}%` });
  const [last] = past;
  const errors = item.past.filter(({ error }) => error !== undefined && error !== "");
  return (
    <div class="schedule">
      <div class="axis" aria-hidden="true">
        <span class="present" style={left(now.value)} />
        {past.map((run) => (
          <span
            key={keyOf(run)}
            class={`run ${isFailure(run.outcome) ? "failed" : "done"}`}
            style={left(run.atMs)}
            title={`${timeOf(run.atMs, now.value)}: ${run.outcome} ${run.by ?? ""}`}
          />
        ))}
        {next.map((atMs) => (
          <span key={atMs} class="run due" style={left(atMs)} title={timeOf(atMs, now.value)} />
        ))}
      </div>
      <p class="ends">
        <span>{last === undefined ? <span class="muted">has not run yet</span> : <RunSummary run={last} />}</span>
        {item.pendingTriggers !== undefined && <span>{counted(item.pendingTriggers, "triggered run")} waiting</span>}
        <Upcoming item={item} stall={stall} />
      </p>
      {errors.length > 0 && (
        <Fold
          all={errors}
          row={(run) => (
            <li key={keyOf(run)} class="failure">
              {run !== last && (
                <p>
                  <RunSummary run={run} />
                </p>
              )}
              <UserText text={run.error ?? ""} />
            </li>
          )}
          first={shownErrors}
          isPinned={shownAmong(errors, shownErrors)}
          as="failures"
        />
      )}
      <ScheduleActions item={item} />
    </div>
  );
}

/** A triggered run may have the same time as a scheduled one. */
function keyOf({ atMs, triggered }: ScheduleRun): string {
  return `${atMs} ${triggered}`;
}

function RunSummary({ run }: { readonly run: ScheduleRun }): JSX.Element {
  const { outcome, atMs, by, tookMs, triggered } = run;
  return (
    <>
      <span class={isFailure(outcome) ? "trouble" : ""}>{outcome}</span>{" "}
      <span class="muted">
        {triggered === true && "(triggered) "}
        <Time at={atMs} />
        {by !== undefined && (
          <>
            {" "}
            by <Name of={by} />
          </>
        )}
        {tookMs !== undefined && ` in ${shortDuration(tookMs)}`}
      </span>
    </>
  );
}

interface UpcomingProps {
  readonly item: ScheduleItem;
  /** The problem that keeps the next run from starting. */
  readonly stall: Problem | undefined;
}

function Upcoming({ item, stall }: UpcomingProps): JSX.Element | null {
  const [due] = item.nextMs;
  if (item.pausedMs !== undefined) return <Since state={<strong>paused</strong>} at={item.pausedMs} />;
  if (stall?.sinceMs !== undefined) return <Since state={<span class="trouble">overdue</span>} at={stall.sinceMs} />;
  if (due === undefined || stall !== undefined) return null;
  return (
    <span>
      {due - now.value < 1_000 ? "due now" : `next in ${duration(due - now.value)}`}{" "}
      <span class="muted">
        <Time at={due} />
      </span>
    </span>
  );
}

function Since({ state, at }: { readonly state: JSX.Element; readonly at: number }): JSX.Element {
  return (
    <span>
      {state}{" "}
      <span class="muted">
        since <Time at={at} />
      </span>
    </span>
  );
}

function ScheduleActions({ item }: { readonly item: ScheduleItem }): JSX.Element | null {
  const { path, timetable, pausedMs, pendingTriggers = 0, external } = item;
  if (!allowChanges.value || external === true) return null;
  const shown = { timetable, pendingTriggers, ...(pausedMs !== undefined && { pausedMs }) };
  const { verb, action, text } =
    pausedMs === undefined
      ? ({
          verb: "Pause",
          action: "pause-schedule",
          text: `All processes skip the runs of ${path} until it is resumed. A run in progress continues.`,
        } as const)
      : ({
          verb: "Resume",
          action: "resume-schedule",
          text: `${path} continues. Runs that became due during the pause stay skipped.`,
        } as const);
  return (
    <div class="actions">
      <ChangeButton
        title={`${verb} this schedule?`}
        text={text}
        verb={verb}
        change={{ do: action, path, shown }}
        outcome={`${verb}d ${path}.`}
      >
        {verb}…
      </ChangeButton>
      <ChangeButton
        title="Trigger an extra run?"
        text={`One process of ${path} starts an extra run, even during a pause. If no process is running, the request waits for one.`}
        details={pendingTriggers > 0 && <p>Already waiting: {counted(pendingTriggers, "triggered run")}.</p>}
        verb="Trigger"
        change={{ do: "trigger-schedule", path, shown }}
        outcome={`Requested an extra run of ${path}.`}
      >
        Trigger…
      </ChangeButton>
    </div>
  );
}
