export { type Acl, type CallOptions, Client, type Data, type Stat } from "@quorate/core";
export {
  type AbsenceReason,
  type HealthCheck,
  type HealthCheckOptions,
  type HealthCheckResult,
  type KeepMode,
  type NodeState,
} from "@quorate/core/internal";
export { EphemeralNode, type KeepOptions } from "@quorate/core/recipe";
export type { GroupEvent, Member } from "./group.ts";
export { Group } from "./group.ts";
export type { LifeStatus, Liveness } from "./liveness-tracker.ts";
export { type WatchAliveOptions, watchAlive } from "./watch-alive.ts";
