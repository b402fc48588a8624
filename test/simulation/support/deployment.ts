import type { Client, ConnectOptions } from "@quorate/core";
import type {
  EnsembleSettings,
  FaultKind,
  SimulatedEnsemble,
  SimulatedProcess,
  World,
} from "@quorate/testing/simulation";
import { connected, quick } from "./connected.ts";
import { DataLosses } from "./data-losses.ts";
import { scenario } from "./scenario.ts";
import { addThrottling, calmMs } from "./storm.ts";

/** Directories disappear without any data being lost. */
export const reaping: readonly FaultKind[] = ["quiet-periods", "eager-reaping"];

/** The faults that destroy data, each with its phrase for a scenario's title. */
export const destructive: readonly (readonly [title: string, kinds: readonly FaultKind[]])[] = [
  ["deletes", ["deletes", "deletes", "deletes", "eager-reaping"]],
  ["restores", ["restores"]],
];

interface StormOptions {
  /** The subtrees in which an operator deletes. */
  readonly paths?: readonly string[];
  /** How many faults of the given kinds a run has, on average. Default 8, and 2 for restores, whose downtime leaves little time to work. */
  readonly count?: number;
  /** Whether the run also has outages. By default every second one does. */
  readonly withOutages?: boolean;
}

/** An ensemble and its clients under operational faults: deletes, restores, wrong clocks and crash loops. */
export class Deployment {
  readonly world: World;
  readonly zookeeper: SimulatedEnsemble;
  readonly losses: DataLosses;
  readonly #clients = new Map<SimulatedProcess, Client>();
  readonly #restoredSessions = new Set<bigint | undefined>();

  constructor(world: World, settings: EnsembleSettings) {
    this.world = world;
    // One member costs half as much as three, and most of these faults need no follower.
    this.zookeeper = world.ensemble({ ...quick, members: Math.random() < 0.6 ? 1 : 3, ...settings });
    this.losses = new DataLosses(world, this.zookeeper);
    this.zookeeper.onCommit(({ kind, znodes }) => {
      if (kind !== "restore") return;
      for (const znode of znodes.values()) this.#restoredSessions.add(znode.stat().ephemeralOwner);
    });
  }

  /** Starts a process with a client of its own, which is closed when `main` ends. */
  process(name: string, main: (client: Client) => Promise<unknown>, options?: ConnectOptions): SimulatedProcess {
    const process = this.world.process(name, async () => {
      await using client = await connected(this.zookeeper, options);
      this.#clients.set(process, client);
      await main(client);
    });
    return process;
  }

  /** Injects the faults, and resolves when they have ended. */
  storm(kinds: readonly FaultKind[], options: StormOptions = {}): Promise<void> {
    const { paths = ["/"], count = kinds.includes("restores") ? 2 : 8, withOutages = Math.random() < 0.5 } = options;
    this.world.faults({ kinds, paths, every: calmMs / count, until: calmMs });
    if (withOutages) {
      this.world.faults({ every: calmMs / 4, until: calmMs });
      addThrottling(this.world);
    }
    return this.world.run(calmMs);
  }

  /**
   * Restarts the processes whose session has outlived a restore and got ephemeral znodes from the backup. The session may have released these
   * znodes before the restore, and then only its end removes them.
   */
  async restartRestoredSessions(): Promise<void> {
    if (this.losses.restores.length === 0) return;
    await this.world.run("1s");
    for (const [process, client] of this.#clients) {
      if (this.#restoredSessions.has(client.session?.id)) process.restart();
    }
  }
}

/** Declares a scenario with operational faults. `--only operations:` selects all of them. */
export function operationsScenario(
  title: string,
  play: (deployment: Deployment) => Promise<void>,
  settings: EnsembleSettings = {},
): void {
  // These seeds draw ensembles of one and three members, and runs with and without outages.
  scenario(`operations: ${title}`, { runs: 3, seed: 4 }, (world) => play(new Deployment(world, settings)));
}
