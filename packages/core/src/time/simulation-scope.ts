import { sharedState } from "../runtime/realm.ts";

/** Separates the code of a running simulation from the real clients in the same thread. */
export interface SimulationScope {
  /** Whether the calling code belongs to the simulation. */
  isInside(): boolean;
  /** Runs a callback, and everything that it starts, outside the simulation. */
  exit<T>(run: () => T): T;
}

const state = sharedState<{ scope: SimulationScope | undefined }>("simulation-scope", () => ({ scope: undefined }));

/** Sets the scope when a simulation starts. Pass undefined when it ends. */
export function setSimulationScope(scope: SimulationScope | undefined): void {
  state.scope = scope;
}

/** Whether a simulation runs in this thread. */
export function isSimulationRunning(): boolean {
  return state.scope !== undefined;
}

/** Whether the calling code belongs to a simulation. */
export function isSimulated(): boolean {
  return state.scope?.isInside() === true;
}

/** Runs a callback with the real clocks, timers and sockets, even if a simulation calls it. */
export function outsideSimulation<T>(run: () => T): T {
  return state.scope === undefined ? run() : state.scope.exit(run);
}
