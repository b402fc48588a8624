/**
 * Names that earlier releases exported.
 *
 * @module
 */

export {
  /** @deprecated Use `MisfirePolicy`. */
  type MisfirePolicy as Rules,
} from "./next-step.ts";
export {
  /** @deprecated Use `ScheduledRun`. */
  type ScheduledRun as Fire,
} from "./scheduled-run.ts";
export {
  /** @deprecated Use `nextRuns`. */
  nextRuns as nextFires,
  /** @deprecated Use `ScheduleSpec`. */
  type ScheduleSpec as Timetable,
} from "./spec.ts";
export {
  /** @deprecated Use `decodeSchedule`. */
  decodeSchedule as scheduleIn,
  /** @deprecated Use `RunOutcome`. */
  type RunOutcome as FireOutcome,
  /** @deprecated Use `RunRecord`. */
  type RunRecord as FireRecord,
} from "./state.ts";
