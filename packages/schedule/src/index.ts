export { type CallOptions, Client, type Lease, type LeaseTransaction } from "@quorate/core";
export type { InvalidReason, ValueIssue } from "@quorate/core/internal";
export type { MisfirePolicy } from "./next-step.ts";
export { pauseSchedule, resumeSchedule, TriggerLimitError, triggerSchedule } from "./operations.ts";
export { firstPendingRun } from "./pending-run.ts";
export { type RunCoordinator, runCoordinator } from "./run-coordinator.ts";
export { Schedule, type ScheduleOptions } from "./schedule.ts";
export type { ScheduledRun } from "./scheduled-run.ts";
export { nextRuns, type ScheduleSpec } from "./spec.ts";
export {
  decodeSchedule,
  type RunOutcome,
  type RunRecord,
  readSchedule,
  ScheduleInvalidError,
  type StoredSchedule,
} from "./state.ts";
