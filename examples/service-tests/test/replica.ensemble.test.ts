import { connect } from "@quorate/core";
import { FaultProxy, ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { startReplica } from "../src/replica.ts";

const eventually = <T>(read: () => T) => expect.poll(read, { timeout: 45_000 });

let ensemble: ZooKeeperEnsemble;

beforeAll(async () => {
  // Three containers, started by Testcontainers. Without Docker, three Java processes.
  ensemble = await ZooKeeperEnsemble.start({ nodes: 3 });
}, 120_000);

afterAll(() => ensemble?.close(), 120_000);

/** Starts a replica with its own proxy to one member, so that a fault affects no other replica. */
async function start(id: string, memberId: number) {
  const proxy = await FaultProxy.listen({ target: ensemble.member(memberId).proxy });
  onTestFinished(() => proxy.close());
  const replica = await startReplica(proxy.connectString, id, () => true);
  onTestFinished(replica.stop, 60_000);
  return { ...replica, proxy };
}

test("the standby takes over from a crashed leader", { timeout: 120_000 }, async () => {
  await using client = await connect(ensemble.connectString);
  const a = await start("a", 1);
  await eventually(() => a.log).toContain("leading");
  const b = await start("b", 2);
  await eventually(() => client.children("/leader")).toHaveLength(2);
  expect(b.log).not.toContain("leading");

  await a.proxy.close(); // the servers see a crash: the connection ends, and the session later expires

  await eventually(() => b.log).toContain("leading");
  expect(a.log).toContain("stopped leading");
  await client.sync("/leader");
  expect(await client.children("/leader")).toHaveLength(1);
});
