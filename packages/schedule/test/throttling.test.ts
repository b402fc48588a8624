import { zookeeperTest } from "@quorate/testing/vitest";
import { describe, expect } from "vitest";
import { throttleAfterLostResponse } from "../../../test/support/servers/throttling.ts";
import { runCoordinator, Schedule } from "../src/index.ts";

const test = zookeeperTest({ listen: false });

describe("throttling after the response to a claim was lost", () => {
  test("run() starts the claimed run", async ({ zookeeper }) => {
    const fault = throttleAfterLostResponse(zookeeper.server);
    await using client = await zookeeper.connect(fault.options);
    const schedule = new Schedule(client, "/throttled/schedule", { every: "365d" });
    await schedule.trigger();
    const stop = new AbortController();
    // Only the claim of a triggered run writes `control`.
    await fault.during({ op: "multi", path: "/throttled/schedule/control" }, () =>
      schedule.run(() => stop.abort(), { signal: stop.signal }),
    );
    expect(await schedule.history()).toMatchObject([{ outcome: "done", triggered: true }]);
  });

  test("shouldRun() resolves with true", async ({ zookeeper }) => {
    const fault = throttleAfterLostResponse(zookeeper.server);
    await using client = await zookeeper.connect(fault.options);
    const coordinator = runCoordinator(client, "/throttled");
    const key = `task:${new Date().toISOString()}`;
    const claim = { op: "create2", path: "/throttled/task/state" } as const;
    expect(await fault.during(claim, () => coordinator.shouldRun(key))).toBe(true);
    await coordinator.onComplete(key);
  });
});
