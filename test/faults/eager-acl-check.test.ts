import { connect, type Driver, Permission, wireDriver } from "@quorate/core";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { idOf } from "./support/server-view.ts";

let ensemble: ZooKeeperEnsemble;

beforeAll(async () => {
  ensemble = await startEnsemble({
    syncLimit: 60,
    config: { maxSessionTimeout: 60_000 },
    systemProperties: { "zookeeper.enableEagerACLCheck": "true" },
  });
});

afterAll(async () => {
  await ensemble?.close();
});

function withoutTransactions(): Driver {
  const driver = wireDriver();
  return { ...driver, capabilities: new Set([...driver.capabilities].filter((name) => name !== "transactions")) };
}

test.each([
  ["with", wireDriver],
  ["without", withoutTransactions],
])("a quorum sync %s transactions waits for the quorum even without delete permission", async (how, driverOf) => {
  const leader = await idOf(ensemble, "leader");
  const { connectString } = ensemble.member(leader);
  const options = { sessionTimeoutMs: 40_000, operationTimeoutMs: 60_000 };
  await using writer = await connect(connectString, options);
  await using reader = await connect(connectString, { ...options, driver: driverOf() });
  await using other = await connect(connectString, options);
  expect(reader.capabilities.has("transactions")).toBe(how === "with");
  const path = `/${how}`;
  const acl = [{ perms: Permission.read | Permission.write, id: { scheme: "world", id: "anyone" } }];
  await writer.create(path, "old", { acl });

  const followers = ensemble.members.filter(({ id }) => id !== leader);
  for (const { id } of followers) await ensemble.pause(id);
  const writing = writer.set(path, "new");
  // The write must reach the leader first. A plain sync does not wait for it to commit.
  await reader.sync("/");
  await reader.sync("/");
  const reading = reader.sync(path, { quorum: true }).then(() => reader.get(path));
  await other.sync("/");
  for (const { id } of followers) await ensemble.resume(id);
  expect(Buffer.from((await reading).data ?? []).toString()).toBe("new");
  await writing;

  // An early rejection can overtake the response to the write. That must not break the connection.
  for (let turn = 0; turn < 10; turn++) await Promise.all([reader.set(path, ""), reader.sync(path, { quorum: true })]);
});
