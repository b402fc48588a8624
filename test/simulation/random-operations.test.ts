import { wireDriver } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { simulate } from "@quorate/testing/simulation";
import fc from "fast-check";
import { expect, test } from "vitest";
import { randomSteps } from "../conformance/suite/random-steps.ts";
import { perform } from "../conformance/support/perform.ts";
import { byTransport } from "../conformance/support/routes.ts";
import { options } from "../conformance/support/settings.ts";
import { script } from "../conformance/support/steps.ts";
import { transcribe } from "../conformance/support/transcript.ts";
import { addressOf } from "../support/network/wire.ts";

/** Set a different seed and more runs for a longer search. */
const seed = Number(process.env["QUORATE_SEED"] ?? 38);
const numRuns = Number(process.env["QUORATE_RUNS"] ?? 20);

test(`random operations give the same results on a simulated ensemble and the embedded server, seed ${seed}`, async () => {
  await using server = await EmbeddedServer.start(options);
  await fc.assert(
    fc.asyncProperty(randomSteps, fc.integer({ min: 1, max: 1_000 }), async (steps, order) => {
      const show = async (at: string): Promise<string> => {
        const performance = await perform(script("random", steps), wireDriver(), addressOf(at), byTransport);
        return transcribe(performance, { endsAreUnordered: true });
      };
      const wanted = await show(server.connectString);
      let shown = "";
      await simulate({ seed: order }, async (world) => {
        const { members } = world.ensemble(options);
        await world.run("1s");
        shown = await show(`${members[order % members.length]?.name}:2181`);
      });
      expect(shown).toBe(wanted);
    }),
    { seed, numRuns },
  );
});
