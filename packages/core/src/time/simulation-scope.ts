import type { Logger } from "../diagnostics/logger.ts";
import { sharedState } from "../runtime/realm.ts";

/** One process of a simulation, on its own machine. */
export interface SimulatedHost {
  /** Calls `run` immediately. It and everything that it starts belong to this host. */
  within<T>(run: () => T): T;
}

/** Separates the code of a running simulation from the real clients in the same thread. */
export interface SimulationScope {
  /** The logger of the current run's clients without the `logger` option. */
  readonly logger?: Logger | undefined;
  /** Wraps the `logger` option of the current run's clients, so that the run sees their failed assertions. */
  readonly observeLogger?: ((logger: Logger) => Logger) | undefined;
  /** Whether the calling code belongs to the simulation. */
  isInside(): boolean;
  /** Runs a callback, and everything that it starts, outside the simulation. */
  exit<T>(run: () => T): T;
  /** The host that the calling code belongs to. Undefined outside the simulation. */
  currentHost(): SimulatedHost | undefined;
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

/** The logger that the running simulation has for its clients. */
export function simulationLogger(): Logger | undefined {
  return state.scope?.logger;
}

/** Lets the simulation that the calling code belongs to, if any, observe a logger. */
export function observedBySimulation(logger: Logger): Logger {
  return (isSimulated() ? state.scope?.observeLogger?.(logger) : undefined) ?? logger;
}

/** The host that the calling code belongs to. Undefined outside a simulation. */
export function simulatedHost(): SimulatedHost | undefined {
  return state.scope?.currentHost();
}

/** In a simulation, makes a function run on the current host, even if another host calls it. */
export function bindToHost<Args extends unknown[], T>(run: (...args: Args) => T): (...args: Args) => T {
  const host = simulatedHost();
  return host === undefined ? run : (...args) => host.within(() => run(...args));
}

/** Runs a callback with the real clocks, timers and sockets, even if a simulation calls it. */
export function outsideSimulation<T>(run: () => T): T {
  return state.scope === undefined ? run() : state.scope.exit(run);
}
