import { connect, type WatchMode } from "@quorate/core";
import { watchOnce } from "@quorate/core/internal";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, it } from "vitest";
import { runs } from "./support/runs.ts";

/** A client whose watch on /a is closed in the first outage. */
async function setUp(world: World, version: string, mode: WatchMode) {
  const ensemble = world.ensemble({ members: 1, version });
  const client = await connect(ensemble.connectString, { sessionTimeoutMs: 30_000 });
  await client.create("/a");
  const earlier = client.watch("/a", { mode });
  await earlier.ready;
  const outage = async (meanwhile?: () => void): Promise<void> => {
    ensemble.kill(1);
    await world.run("1s");
    await earlier.close();
    meanwhile?.();
    ensemble.start(1);
    await client.whenConnected();
    await world.run("2s");
  };
  return { ensemble, client, outage };
}

describe.for(["3.6.4", "3.8.0", "3.9.6"])("on ZooKeeper %s", (version) => {
  it.for([
    ["children", "recursive", "childrenChanged /a"],
    ["recursive", "children", "created /a/child"],
    ["children", "children", "childrenChanged /a"],
  ] as const)(
    "a %s watch that replaces a %s watch during a disconnect gets events after each reconnect",
    ([mode, earlier, expected]) =>
      simulate(runs(1), async (world) => {
        const { client, outage } = await setUp(world, version, earlier);
        const { id } = client.session;
        const seen: string[] = [];
        const collect = async (): Promise<void> => {
          for await (const { type, path } of client.watch("/a", { mode })) seen.push(`${type} ${path}`);
        };
        for (let round = 0; round < 3; round++) {
          await outage(round === 0 ? () => void collect() : undefined);
          seen.length = 0;
          await client.create("/a/child");
          await world.run("1s");
          expect(seen).toEqual([expected]);
          await client.delete("/a/child");
        }
        expect(client.session.id).toBe(id);
        await client.close();
      }),
  );
});

describe.for(["3.8.0", "3.9.6"])("on an overloaded ZooKeeper %s", (version) => {
  it.for(["children", "data"] as const)(
    "a one-shot %s watch fires after a reconnect if the server throttled the removal of a recursive watch",
    (kind) =>
      simulate(runs(1), async (world) => {
        const { ensemble, client, outage } = await setUp(world, version, "node");
        await client.create("/b");
        const recursive = client.watch("/b", { mode: "recursive" });
        await recursive.ready;
        ensemble.throttle(1, 1);
        await recursive.close();
        await world.run(20);
        ensemble.throttle(1, 0);
        const seen: string[] = [];
        await watchOnce(client.session, { kind, path: "/b" }, ({ type }) => seen.push(type)).reply;
        await outage();
        await outage();
        await client.transaction().create("/b/child").set("/b", "1").commit();
        await world.run("1s");
        expect(seen).toEqual([kind === "children" ? "childrenChanged" : "dataChanged"]);
      }),
  );
});
