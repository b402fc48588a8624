import { connect } from "@quorate/core";
import { EmbeddedServer, FaultProxy } from "@quorate/testing";
import { expect, test } from "vitest";
import { SharedValue } from "../src/index.ts";
import { stopClock } from "./queue/support/stop-clock.ts";

type Call = (value: SharedValue<number>) => Promise<unknown>;

test.for<[string, number, Call]>([
  ["get()", 1, (value) => value.get()],
  ["set()", 2, (value) => value.set(2)],
  ["edit()", 2, (value) => value.edit((count) => count + 1)],
])("the round trips of SharedValue.%s are %i", async ([, expected, call]) => {
  await using server = await EmbeddedServer.start();
  const { hostname: host, port } = new URL(`tcp://${server.connectString}`);
  await using proxy = await FaultProxy.listen({ target: { host, port: Number(port) } });
  await using client = await connect(proxy.connectString);
  // A slow callback would cost one more check of the znode.
  stopClock();
  const value = new SharedValue<number>(client, "/value");
  await value.set(1);
  const before = proxy.stats().roundTrips;
  await call(value);
  expect(proxy.stats().roundTrips - before).toBe(expected);
});
