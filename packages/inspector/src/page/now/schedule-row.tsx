import type { JSX } from "preact";
import type { ScheduleItem } from "../../view.ts";
import { now } from "../clock.ts";
import { duration, shortDuration, timeOf } from "../format.ts";
import { Time } from "../parts.tsx";
import { isFailure } from "./problems.ts";

const shownPast = 8;
const shownNext = 3;

/** Past and upcoming runs on a time axis, with a marker for the current time. */
export function ScheduleRow({ item }: { readonly item: ScheduleItem }): JSX.Element {
  const past = item.past.slice(0, shownPast);
  const next = item.nextMs.slice(0, shownNext);
  const from = Math.min(now.value, ...past.map(({ atMs }) => atMs));
  const span = Math.max(now.value, ...next) - from || 1;
  const left = (atMs: number): { readonly left: string } => ({ left: `${(100 * (atMs - from)) / span}%` });
  const [last, [due]] = [past[0], next];
  return (
    <div class="schedule">
      <div class="axis" aria-hidden="true">
        <span class="present" style={left(now.value)} />
        {past.map(({ atMs, outcome, by = "" }) => (
          <span
            key={atMs}
            class={`run ${isFailure(outcome) ? "failed" : "done"}`}
            style={left(atMs)}
            title={`${timeOf(atMs, now.value)}: ${outcome} ${by}`}
          />
        ))}
        {next.map((atMs) => (
          <span key={atMs} class="run due" style={left(atMs)} title={timeOf(atMs, now.value)} />
        ))}
      </div>
      <p class="ends">
        <span>
          {last === undefined ? (
            <span class="muted">has not run yet</span>
          ) : (
            <>
              <span class={isFailure(last.outcome) ? "trouble" : ""}>{last.outcome}</span>{" "}
              <span class="muted">
                <Time at={last.atMs} />
                {last.by !== undefined && ` by ${last.by}`}
                {last.tookMs !== undefined && ` in ${shortDuration(last.tookMs)}`}
              </span>
            </>
          )}
        </span>
        {due !== undefined && (
          <span>
            next in {duration(due - now.value)}{" "}
            <span class="muted">
              <Time at={due} />
            </span>
          </span>
        )}
      </p>
    </div>
  );
}
