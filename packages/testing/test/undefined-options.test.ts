import { connect } from "@quorate/core";
import { expect, expectTypeOf, test } from "vitest";
import type * as kit from "../src/index.ts";
import { TestZooKeeper } from "../src/index.ts";
import type * as simulation from "../src/simulation.ts";
import { simulate } from "../src/simulation.ts";

/** The names of the optional properties that reject `undefined`, in each member of a union. */
type Exact<T> = T extends unknown
  ? {
      [K in keyof T]-?: object extends Pick<T, K> ? (Record<K, undefined> extends Pick<T, K> ? never : K) : never;
    }[keyof T]
  : never;

test("every optional option accepts undefined under exactOptionalPropertyTypes", () => {
  expectTypeOf<Exact<{ a?: 1; b?: 1 | undefined }>>().toEqualTypeOf<"a">();
  expectTypeOf<
    Exact<
      NonNullable<
        | kit.EmbeddedKeeperOptions
        | kit.EmbeddedServerTls
        | kit.EnsembleOptions
        | kit.EnsembleTls
        | kit.FailureMatch
        | kit.FaultProxyOptions
        | kit.LeakCheckOptions
        | kit.LocalClusterOptions
        | kit.ReadyOptions
        | kit.StartMemberOptions
        | kit.TestZooKeeperOptions
        | Parameters<kit.EmbeddedServer["dropConnections"]>[0]
        | simulation.EnsembleSettings
        | simulation.FaultOptions
        | simulation.SimulateOptions
        | Parameters<simulation.SimulatedEnsemble["snapshot"]>[0]
      >
    >
  >().toBeNever();
});

test("connect() uses the in-memory transport if driver is undefined", async () => {
  await using zookeeper = await TestZooKeeper.open({ listen: false, shared: undefined });
  await using client = await zookeeper.connect({ driver: undefined });
  expect(client.state).toBe("connected");
});

test("world.ensemble() uses ticks of 2 s if tickTimeMs is undefined", async () => {
  await simulate({ runs: 1, seed: undefined }, async (world) => {
    const client = await connect(world.ensemble({ tickTimeMs: undefined }).connectString, { sessionTimeoutMs: 1000 });
    expect(client.session.negotiatedTimeoutMs).toBe(4000);
    await client.close();
  });
});
