export type { Fire } from "./fire.ts";
export type { Rules } from "./next-step.ts";
export { type RunCoordinator, runCoordinator } from "./run-coordinator.ts";
export { Schedule, type ScheduleOptions } from "./schedule.ts";
export {
  type FireOutcome,
  type FireRecord,
  readSchedule,
  ScheduleInvalidError,
  type StoredSchedule,
  scheduleIn,
} from "./state.ts";
export { nextFires, type Timetable } from "./timetable.ts";
