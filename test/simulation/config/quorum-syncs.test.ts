import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { simulate, type World } from "@quorate/testing/simulation";
import { expect, test, vi } from "vitest";
import type { SimulatedWorld } from "../../../packages/testing/src/simulation/world.ts";

type Settings = { on: boolean; count: number };

function open(client: Client, history: number | undefined): Promise<ConfigWatcher<Settings>> {
  const opening = ConfigWatcher.open(client, "/app", { history, default: { on: false, count: 0 } });
  return opening as Promise<ConfigWatcher<Settings>>;
}

/** One client at the leader, and one at a follower 20 ms from it. */
async function twoClients(world: World): Promise<{ readonly near: Client; readonly far: Client }> {
  const ensemble = world.ensemble();
  await world.run("2s");
  const { leader } = ensemble;
  const follower = ensemble.members.find((member) => member !== leader);
  if (leader === undefined || follower === undefined) throw new Error("the ensemble has no leader");
  (world as SimulatedWorld).network.link(leader.host, follower.host).delayMs = 20;
  return { near: await connect(`${leader.name}:2181`), far: await connect(`${follower.name}:2181`) };
}

test.for([undefined, 5])("an edit() without a change syncs once beside a busy writer, with history %s", (history) =>
  simulate({ seed: 1 }, async (world) => {
    const { near, far } = await twoClients(world);
    const [writer, editor] = [await open(near, history), await open(far, history)];
    const stop = new AbortController();
    const writing = (async () => {
      for (let count = 1; !stop.signal.aborted; count++) await writer.set({ on: false, count });
    })();
    await world.run("200ms");
    const sync = vi.spyOn(far, "sync");

    const { value } = await editor.edit((draft) => void (draft.on = false), { timeoutMs: 5_000 });

    stop.abort();
    await writing;
    expect([value.on, sync.mock.calls.length]).toEqual([false, 1]);
  }),
);

test.for([
  { history: undefined, syncs: 0 },
  { history: 5, syncs: 10 },
])("10 conflicting updates send $syncs quorum syncs with history $history", ({ history, syncs }) =>
  simulate({ seed: 1 }, async (world) => {
    const { far } = await twoClients(world);
    const config = await open(far, history);
    const sync = vi.spyOn(far, "sync");
    await Promise.all(Array.from({ length: 10 }, () => config.edit((draft) => void draft.count++)));
    expect([config.value.count, sync.mock.calls.length]).toEqual([10, syncs]);
  }),
);

test("set() with a history is not applied if the response to its sync is lost", () =>
  simulate({ seed: 1 }, async (world) => {
    const ensemble = world.ensemble();
    await world.run("2s");
    const client = await connect(ensemble.connectString, { retry: false });
    const config = await open(client, 5);
    const setting = config.set({ on: true, count: 1 });
    await world.run(0);
    for (const id of [1, 2, 3]) ensemble.kill(id);
    await expect(setting).rejects.toMatchObject({ code: "CONNECTION_LOSS", outcome: "not-applied" });
  }));
