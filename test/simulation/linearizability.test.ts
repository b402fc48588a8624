import { simulate } from "@quorate/testing/simulation";
import { it } from "vitest";
import { findViolation } from "./linearizability/checker.ts";
import { subjects } from "./linearizability/subjects.ts";
import { recordHistory } from "./linearizability/workload.ts";
import { runs } from "./support/runs.ts";

for (const subject of subjects) {
  it(`random calls on ${subject.name} are linearizable under lag, lost responses and timeouts`, () =>
    simulate(runs(10), async (world) => {
      const { initial, calls } = await recordHistory(world, subject);
      const violation = findViolation(initial, calls);
      if (violation !== undefined) throw new Error(violation);
    }));
}
