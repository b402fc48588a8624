import { ConfigWatcher, instanceReader } from "@quorate/config";
import { connect } from "@quorate/core";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { TrafficMeter } from "../../support/network/traffic-meter.ts";

const path = "/config/app";
const directory = "/config/.history/app@instances";

test("a watcher without the option report sends one read for a change, and creates nothing", () =>
  simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    const [admin, meter] = [await connect(connectString), new TrafficMeter()];
    await admin.create(path, "1", { parents: true });
    await ConfigWatcher.open(await meter.connect(connectString), path);
    const { requests } = await meter.measure(() => admin.set(path, "2").then(() => world.run("2s")));
    expect([requests, await admin.children("/config")]).toEqual([1, ["app"]]);
  }));

test.for([10, 1_000])("each of %i instances writes once for a change, and a listing reads each once", (count) =>
  simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    const [admin, fleet, operator] = [await connect(connectString), new TrafficMeter(), new TrafficMeter()];
    await admin.create(path, "1", { parents: true });
    await Promise.all(
      Array.from({ length: count }, async (_, index) =>
        ConfigWatcher.open(await fleet.connect(connectString), path, { report: { id: `pod-${index}` } }),
      ),
    );
    await world.run("2s");
    const read = instanceReader(await operator.connect(connectString), path);

    const change = await fleet.measure(() => admin.set(path, "2").then(() => world.run("2s")));
    const [first, second] = [await operator.measure(() => read({})), await operator.measure(() => read({}))];

    const names = await admin.children(directory);
    const stats = await Promise.all(names.map((name) => admin.exists(`${directory}/${name}`)));
    expect(stats.map((stat) => stat?.version)).toEqual(Array(count).fill(1));
    // Each instance reads the value and writes its report. A listing also syncs, lists and reads the znode's stat.
    expect([change.requests, first.requests, second.requests]).toEqual([2 * count, count + 3, 3]);
    expect(change.bytes).toBeLessThan(600 * count);
    expect(first.bytes).toBeLessThan(400 * count + 300);
  }),
);
