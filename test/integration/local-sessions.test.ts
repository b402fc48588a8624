import { type Client, connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { EphemeralNode } from "@quorate/liveness";
import { Mutex } from "@quorate/lock";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, beforeAll, expect, test } from "vitest";
import { failureOf } from "../support/failures.ts";
import { faultFree, startEnsemble } from "../support/servers/ensembles.ts";

/** Servers that open local sessions and do not upgrade them, so that their clients cannot create ephemeral znodes. */
let ensemble: ZooKeeperEnsemble;

beforeAll(async () => {
  ensemble = await startEnsemble({ ...faultFree, nodes: 3, config: { localSessionsEnabled: true } });
});

afterAll(() => ensemble?.close());

test.each<[what: string, act: (client: Client) => Promise<unknown>]>([
  ["create()", (client) => client.create("/mine", null, { mode: "ephemeral" })],
  ["Mutex.acquire()", (client) => new Mutex(client, "/lock").acquire()],
  ["EphemeralNode.keep()", (client) => EphemeralNode.keep(client, "/alive")],
  ["LeaderLatch.terms()", (client) => new LeaderLatch(client, "/latch").terms().next()],
])("%s rejects with EPHEMERAL_ON_LOCAL_SESSION instead of retrying forever", async (_what, act) => {
  await using client = await connect(ensemble.connectString);
  const error = await failureOf(act(client));
  expect(error).toMatchObject({ code: "EPHEMERAL_ON_LOCAL_SESSION", retryable: false });
  expect(error.message).toContain("localSessionsUpgradingEnabled");
});
