import type { Client } from "@quorate/core";
import { zookeeperTest } from "@quorate/testing/vitest";
import { describe, expect } from "vitest";
import { failureOf } from "../../../test/support/failures.ts";
import { throttleAfterLostResponse } from "../../../test/support/servers/throttling.ts";
import { AtomicCounter, Barrier, CountDownLatch } from "../src/index.ts";

const test = zookeeperTest({ listen: false });

describe("a lost response followed by throttling", () => {
  test("countDown() counts once", async ({ zookeeper }) => {
    const fault = throttleAfterLostResponse(zookeeper.server);
    await using client = await zookeeper.connect(fault.options);
    const latch = new CountDownLatch(client, "/throttled/latch", { count: 3 });
    await latch.count();
    expect(await fault.during({ op: "multi", path: latch.path }, () => latch.countDown())).toEqual({
      count: 2,
      repeated: false,
    });
  });

  test("increment() rejects with an unknown outcome", async ({ zookeeper }) => {
    const fault = throttleAfterLostResponse(zookeeper.server);
    await using client = await zookeeper.connect(fault.options);
    const counter = new AtomicCounter(client, "/throttled/unknown");
    await counter.set(1);
    const failure = await failureOf(fault.during({ op: "setData" }, () => counter.increment()));
    expect(failure).toMatchObject({ code: "CONNECTION_LOSS", outcome: "unknown" });
    expect(await counter.get()).toBe(2n);
  });

  test("increment() with timeoutMs retries a write that was not applied", async ({ zookeeper }) => {
    const fault = throttleAfterLostResponse(zookeeper.server);
    await using client = await zookeeper.connect(fault.options);
    const counter = new AtomicCounter(client, "/throttled/retried");
    await counter.set(1);
    await fault.during({ op: "setData", when: "before" }, () => counter.increment({ timeoutMs: 60_000 }));
    expect(await counter.get()).toBe(2n);
  });
});

describe("a lost response followed by client.close()", () => {
  test.for<[string, "create2" | "multi", (client: Client) => Promise<unknown>]>([
    ["Barrier.set()", "create2", (client) => new Barrier(client, "/closed-barrier").set()],
    ["countDown()", "multi", (client) => new CountDownLatch(client, "/closed-latch", { count: 1 }).countDown()],
  ])("%s rejects with an unknown outcome", async ([, op, write], { zookeeper }) => {
    await using client = await zookeeper.connect();
    await new CountDownLatch(client, "/closed-latch", { count: 1 }).count();
    zookeeper.server?.failNext({ when: "after", op, path: /^(?!.*_sync_)/ });
    const failure = failureOf(write(client));
    for await (const state of client.states()) if (state === "suspended") break;
    await client.close();
    expect(await failure).toMatchObject({ code: "CLOSED", outcome: "unknown" });
  });
});
