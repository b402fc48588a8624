import { expect, test } from "vitest";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { recordedRelease } from "./support/real-cluster.ts";
import { containerCheckMs, tickTimeMs } from "./support/settings.ts";
import { TranscriptFile } from "./support/transcript-file.ts";
import { longSessionMs, play } from "./with-faults/play.ts";
import { drawScene } from "./with-faults/scene.ts";
import { search } from "./with-faults/search.ts";
import { realServers } from "./with-faults/servers.ts";

/** To search for differences, set for example `QUORATE_RUNS=20 QUORATE_SEED=100`. */
const { QUORATE_RUNS: runs, QUORATE_SEED: seed } = process.env;
const first = Number(seed ?? 1);
const scenes = Number(runs ?? 1);

// Opt-in, because real servers under faults are nondeterministic. test/simulation/with-faults.test.ts checks recorded
// runs.
test.skipIf(runs === undefined && seed === undefined)(
  `the simulation can reproduce the client histories of real servers under faults, seed ${first}`,
  async () => {
    await using ensemble = await startEnsemble({
      ...recordedRelease,
      tickTimeMs,
      config: { maxSessionTimeout: longSessionMs },
      systemProperties: { "znode.container.checkIntervalMs": containerCheckMs },
    });
    const recorded = process.env["QUORATE_RECORD"] ? new TranscriptFile("with-faults") : undefined;
    for (let number = first; number < first + scenes; number++) {
      const scene = drawScene(number);
      const seen = await play(scene, realServers(ensemble));
      recorded?.set(`${number}`, seen.join(""));
      recorded?.save(recorded.names);
      const closest = await search(scene, seen);
      expect.soft(closest.join(""), `scene ${number}`).toBe(seen.join(""));
    }
  },
  600_000 + scenes * 60_000,
);
