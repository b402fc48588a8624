import { readFileSync } from "node:fs";
import { ReadLock, WriteLock } from "../../../packages/lock/src/read-write-lock.ts";
import { type PublicCall, publicCalls } from "../../support/recipes/public-calls.ts";
import { configRows } from "./config.ts";
import { coreRows } from "./core.ts";
import { inspectorRows } from "./inspector.ts";
import { lockRows } from "./lock.ts";
import { membershipRows } from "./membership.ts";
import { queueRows } from "./queue.ts";
import { registryRows } from "./registry.ts";
import { scheduleRows } from "./schedule.ts";
import { syncRows } from "./sync.ts";

export const rows = [
  configRows,
  coreRows,
  inspectorRows,
  lockRows,
  membershipRows,
  queueRows,
  registryRows,
  scheduleRows,
  syncRows,
].flat();

export const calls: readonly PublicCall[] = [...publicCalls({ ReadLock, WriteLock })];

const applyChangeFile = new URL("../../../packages/inspector/src/inspection/changes/apply-change.ts", import.meta.url);
export const inspectorActions = readFileSync(applyChangeFile, "utf8").match(/(?<=case ")[^"]+/g) ?? ([] as string[]);
