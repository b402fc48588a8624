import { simulate } from "@quorate/testing/simulation";
import { SeededRandom } from "../../../packages/testing/src/simulation/random.ts";
import type { SimulatedWorld } from "../../../packages/testing/src/simulation/world.ts";
import { options } from "../support/settings.ts";
import { longSessionMs, play } from "./play.ts";
import type { Scene } from "./scene.ts";
import { simulatedServers } from "./servers.ts";

/** The seeds of a run: one for the world, and one for the delays before each step. */
interface RunSeeds {
  readonly world: number;
  readonly steps: readonly number[];
}

/** Enough runs to find a match if one exists: most scenes need one, and few need more than fifty. */
const mostRuns = 1_000;

/**
 * Searches for a simulated run in which clients observe the same history as on real servers, by repeatedly mutating the
 * closest run.
 *
 * @returns the closest run's history, which equals `seen` if the search succeeded
 */
export async function search(scene: Scene, seen: readonly string[]): Promise<readonly string[]> {
  const random = new SeededRandom(1);
  const fresh = (): RunSeeds => ({ world: random.word(), steps: seen.map(() => random.word()) });
  let best = fresh();
  let closest: readonly string[] = [];
  let reached = -1;
  for (let run = 1; run <= mostRuns; run++) {
    const seeds = run % 20 === 0 ? fresh() : varied(best, reached, random);
    const actual = await simulated(scene, seeds);
    const same = seen.findIndex((line, index) => line !== actual[index]);
    if (same === -1) return actual;
    if (same >= reached) {
      reached = same;
      best = seeds;
      closest = actual;
    }
  }
  return closest;
}

/** Mutates from a random earlier step, because the cause of a difference may lie long before it. */
function varied({ world, steps }: RunSeeds, reached: number, random: SeededRandom): RunSeeds {
  const from = Math.floor(random.float() ** 0.5 * (reached + 1));
  return { world, steps: steps.map((step, index) => (index < from || random.float() < 0.5 ? step : random.word())) };
}

async function simulated(scene: Scene, { world: seed, steps }: RunSeeds): Promise<readonly string[]> {
  let actual: readonly string[] = [];
  await simulate({ seed }, async (world) => {
    const ensemble = world.ensemble({ ...options, maxSessionTimeoutMs: longSessionMs });
    const { network } = world as SimulatedWorld;
    /** Advances time, and randomizes the latency between members. */
    const before = async (step: number): Promise<void> => {
      const random = new SeededRandom(steps[step] ?? 0);
      const drawn = (share: number, most: number): number => (random.float() < share ? most ** random.float() : 0);
      for (const one of ensemble.members) {
        for (const other of ensemble.members) network.link(one.host, other.host).delayMs = drawn(0.2, 100);
      }
      // No pause differs from a pause of 0 ms: without one, pending messages have not been sent yet.
      const pauseMs = drawn(0.3, 3_000);
      if (pauseMs > 0) await new Promise((resolve) => setTimeout(resolve, pauseMs));
    };
    actual = await play(scene, simulatedServers(ensemble), before);
  });
  return actual;
}
