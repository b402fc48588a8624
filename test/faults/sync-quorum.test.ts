import { connect } from "@quorate/core";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { idOf } from "./support/server-view.ts";

let ensemble: ZooKeeperEnsemble;

beforeAll(async () => {
  // The leader continues for 30 s without its followers, and sessions get the timeout that they request.
  ensemble = await startEnsemble({ syncLimit: 60, config: { maxSessionTimeout: 60_000 } });
});

afterAll(async () => {
  await ensemble?.close();
});

test("on the leader, a quorum sync waits for a write in flight and a plain sync does not", async () => {
  const leader = await idOf(ensemble, "leader");
  const options = { sessionTimeoutMs: 40_000, operationTimeoutMs: 60_000 };
  const { connectString } = ensemble.member(leader);
  await using writer = await connect(connectString, options);
  await using reader = await connect(connectString, options);
  await using other = await connect(connectString, options);
  await writer.create("/value", "old");
  await reader.sync("/", { quorum: true });
  for (const client of [writer, reader, other]) client.setServers(ensemble.connectString);
  const text = async (client: typeof reader): Promise<string> =>
    Buffer.from((await client.get("/value")).data ?? []).toString();

  const followers = ensemble.members.filter(({ id }) => id !== leader);
  for (const { id } of followers) await ensemble.pause(id);
  const ended: string[] = [];
  const writing = writer.set("/value", "new").then(() => ended.push("write"));
  await other.sync("/");
  expect([await text(other), ended]).toEqual(["old", []]);
  const synced = reader.sync("/", { quorum: true }).then(() => ended.push("sync"));
  await other.sync("/");
  expect(ended).toEqual([]);
  for (const { id } of followers) await ensemble.resume(id);
  await Promise.all([writing, synced]);
  expect(await text(reader)).toBe("new");
});
