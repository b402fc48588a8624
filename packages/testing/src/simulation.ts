export type { EnsembleSettings, SimulatedEnsemble } from "./simulation/ensemble/ensemble.ts";
export type { Commit, CommittedZnode, EnsembleSnapshot } from "./simulation/ensemble/history.ts";
export type { FaultKind, FaultOptions } from "./simulation/faults/draw-faults.ts";
export type { SimulatedProcess } from "./simulation/process.ts";
export { type SimulateOptions, SimulationError, simulate } from "./simulation/simulate.ts";
export type { Duration } from "./simulation/time/duration.ts";
export type { World } from "./simulation/world.ts";
