import assert from "node:assert/strict";
import type { Client } from "@quorate/core";
import { waitForDeletion } from "@quorate/core/internal";
import { retryAcrossSessions, retryOnConnectionLoss } from "@quorate/core/recipe";
import { Barrier } from "@quorate/sync";
import { simulate, type World } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { connected, quick } from "../support/connected.ts";
import { pause } from "../support/pause.ts";
import { foundWithin } from "./found.ts";

const path = "/barrier";

/**
 * The leader freezes for so long that the others elect a new one. For a moment it still answers its clients when it thaws, and knows nothing of the
 * barrier that was set meanwhile.
 */
function behindFrozenLeader(wait: (client: Client) => Promise<unknown>) {
  return async (world: World): Promise<void> => {
    const zookeeper = world.ensemble({ ...quick, maxSessionTimeoutMs: 20_000 });
    let standsSince = Number.POSITIVE_INFINITY;
    world.process("migration", async () => {
      const client = await connected(zookeeper);
      await pause(5_000);
      await new Barrier(client, path).set();
      standsSince = world.now;
    });
    for (const name of ["a", "b", "c"]) {
      world.process(name, async () => {
        const client = await connected(zookeeper, { sessionTimeoutMs: 20_000 });
        await pause(6_000);
        const askedAt = world.now;
        await wait(client);
        assert.ok(standsSince > askedAt, "passed a barrier that stood");
      });
    }
    world.at("1s", () => {
      const { id } = zookeeper.leader ?? zookeeper.member(1);
      zookeeper.pause(id);
      world.at("5s", () => zookeeper.resume(id));
    });
    await world.run("8s");
  };
}

const behindPlainSync = (client: Client): Promise<unknown> =>
  retryAcrossSessions(client, undefined, async (session) => {
    await retryOnConnectionLoss(() => session.sync(path));
    await waitForDeletion(session, path, undefined).done;
    return true;
  });

test("a barrier that is whole shows nothing in so many runs", () =>
  simulate(
    { runs: 50 },
    behindFrozenLeader((client) => new Barrier(client, path).wait()),
  ));

test("a barrier behind a plain sync is found within 20 runs", async () => {
  const failure = await foundWithin(20, behindFrozenLeader(behindPlainSync));
  expect(failure?.message).toMatch(/^passed a barrier that stood/);
});
