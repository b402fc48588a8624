import { ConfigTree, ConfigWatcher } from "@quorate/config";
import { connect } from "@quorate/core";
import { simulate } from "@quorate/testing/simulation";
import { expect, it } from "vitest";

const patient = { connectTimeoutMs: 120_000, operationTimeoutMs: 120_000, sessionTimeoutMs: 30_000 };

it.each([
  ["3.9.3", 0],
  ["3.9.3", 2],
  ["3.5.10", 0],
  ["3.5.10", 2],
])("readers return to the restored value on %s, with %i elections since the backup", (version, elections) =>
  simulate({ seed: 1 }, async (world) => {
    const ensemble = world.ensemble({ members: 1, version });
    const client = await connect(ensemble.connectString, patient);
    await client.create("/config/app", '"backup"', { parents: true });
    await using watcher = await ConfigWatcher.open(client, "/config/app", { history: 5 });
    await using tree = await ConfigTree.open(client, "/config");
    const backup = ensemble.snapshot();
    for (let election = 0; election < elections; election++) {
      ensemble.restart(1);
      await world.run("3s");
    }
    await watcher.set("later");
    await client.create("/config/added", "1");
    await world.run("1s");
    const later = watcher.version;

    ensemble.restore(backup);
    await world.run("90s");
    expect(watcher.value).toBe("backup");
    expect(tree.value).toEqual({ app: "backup" });

    await client.set("/config/app", '"rewritten"');
    await expect(watcher.set("stale", { version: later })).rejects.toMatchObject({ code: "BAD_VERSION" });
    await watcher.edit((value) => `${String(value)}!`);
    expect((await watcher.history()).map(({ value }) => value)).toEqual(["rewritten!", "rewritten"]);
  }),
);
