import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { allCapabilities } from "../../packages/core/src/driver/capabilities.ts";
import { addressOf } from "../support/network/wire.ts";
import { randomSteps } from "./suite/random-steps.ts";
import { perform } from "./support/perform.ts";
import { script } from "./support/steps.ts";
import { transcribe } from "./support/transcript.ts";
import { type RunningTarget, type Target, targets } from "./targets.ts";

/** Set a different seed and more runs for a longer search. */
const seed = Number(process.env["QUORATE_SEED"] ?? 38);
const numRuns = Number(process.env["QUORATE_RUNS"] ?? 20);

/** Stops shrinking early enough to report the counterexample before the test times out. */
const shrinkTimeoutMs = 40_000;

const reference = targets.find(({ isReference, isOfRecordedVersion }) => isReference && isOfRecordedVersion);
// The steps use every server feature, so only drivers with all capabilities can be compared.
const isAble = ({ driver }: Target): boolean => driver().capabilities.size === allCapabilities.size;
const others = targets.filter(isAble).filter(({ isReference }) => !isReference);

describe.skipIf(reference === undefined).each(others)("$name", (target) => {
  test(`random operations give the same results as on the reference, seed ${seed}`, async () => {
    await using expected = await (reference as Target).start();
    await using running = await target.start();
    await fc.assert(
      fc.asyncProperty(randomSteps, async (steps) => {
        const random = script("random", steps);
        const run = async (on: Target, { servers }: RunningTarget): Promise<string> =>
          transcribe(await perform(random, on.driver(), addressOf(servers[0] as string)), { endsAreUnordered: true });
        const [wanted, actual] = await Promise.all([run(reference as Target, expected), run(target, running)]);
        expect(actual).toBe(wanted);
      }),
      { seed, numRuns, plugins: [fc.interruptAfterTimeLimit(shrinkTimeoutMs)] },
    );
  });
});
