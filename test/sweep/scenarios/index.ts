import type { Scenario } from "../support/scenario.ts";
import { clientScenarios } from "./client.ts";
import { configScenarios } from "./config.ts";
import { drainScenarios } from "./drain.ts";
import { leaderScenarios } from "./leader.ts";
import { livenessScenarios } from "./liveness.ts";
import { lockScenarios } from "./lock.ts";
import { nestedLockScenarios } from "./lock-nested.ts";
import { queueScenarios } from "./queue.ts";
import { registryScenarios } from "./registry.ts";
import { scheduleScenarios } from "./schedule.ts";
import { shardsScenarios } from "./shards.ts";
import { syncScenarios } from "./sync.ts";

export const scenarios: readonly Scenario[] = [
  ...clientScenarios,
  ...leaderScenarios,
  ...shardsScenarios,
  ...livenessScenarios,
  ...configScenarios,
  ...registryScenarios,
  ...syncScenarios,
  // The rest use AsyncLocalStorage. Before Node.js 24, that slows all later scenarios by a tenth.
  ...lockScenarios,
  ...nestedLockScenarios,
  ...queueScenarios,
  ...scheduleScenarios,
  ...drainScenarios,
];
