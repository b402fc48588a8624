import { ConfigWatcher } from "@quorate/config";
import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, it } from "vitest";
import { runs } from "./support/runs.ts";

// No server returns a stat for a plain create in a transaction, so the client has to build it.
describe.for(["3.8.0", "3.9.6"])("on ZooKeeper %s", (version) => {
  it("the set() that creates a configuration with a history resolves with the znode's version and mzxid", () =>
    simulate(runs(1), async (world) => {
      const client = await connect(world.ensemble({ members: 1, version }).connectString);
      const config = await ConfigWatcher.open(client, "/config", { default: 0, history: 3 });
      const written = await config.set(1);
      const { stat } = await client.get("/config");
      expect(written).toMatchObject({ version: 0, mzxid: stat.mzxid });
    }));

  it("locks that are acquired in one transaction have the czxid of their znodes as fencing tokens", () =>
    simulate(runs(1), async (world) => {
      const client = await connect(world.ensemble({ members: 1, version }).connectString);
      const paths = ["/a", "/b", "/c"];
      for (const path of paths) await client.create(path);
      const leases = await Promise.all(paths.map((path) => new Mutex(client, path).acquire()));
      const czxids = await Promise.all(
        paths.map(async (path) => (await client.get(`${path}/${(await client.children(path)).join()}`)).stat.czxid),
      );
      expect(new Set(czxids).size).toBeLessThan(paths.length);
      expect(leases.map(({ fencingToken }) => fencingToken)).toEqual(czxids);
    }));
});
