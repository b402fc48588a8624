export { type QuorateHealth, QuorateHealthIndicator } from "./health-indicator.ts";
export { RunAsLeader, RunOnSchedule } from "./jobs.ts";
export type { QuorateModuleOptions, QuorateOptionsFactory } from "./options.ts";
export { InjectQuorate, QuorateModule } from "./quorate-module.ts";
export { currentLease, WithLock, type WithLockOptions } from "./with-lock.ts";
