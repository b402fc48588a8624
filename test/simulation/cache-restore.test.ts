import { connect } from "@quorate/core";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";

test("a large cache has the restored children as soon as it is current, if a restore undoes a replacement", () =>
  simulate({ seed: 1 }, async (world) => {
    const ensemble = world.ensemble({ members: 1 });
    const client = await connect(ensemble.connectString);
    const transaction = client.transaction().create("/fleet");
    for (let id = 0; id < 40; id++) transaction.create(`/fleet/${id}`);
    await transaction.commit();
    await using cache = await client.cache("/fleet", { mode: "children" });
    const backup = ensemble.snapshot();
    await client.transaction().delete("/fleet/0").create("/fleet/new").commit();
    await cache.settled();

    ensemble.restore(backup);
    for await (const { path } of cache.changes()) if (path === "/fleet/new" && !cache.get(path)) break;
    await cache.settled();
    expect([...cache.children("/fleet")].sort()).toEqual((await client.children("/fleet")).toSorted());
  }));
