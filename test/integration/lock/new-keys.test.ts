import { type Client, connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { lockNewKeys, streakKeys } from "../../support/recipes/lock-shortcuts.ts";
import { ownPath } from "../../support/servers/own-path.ts";
import { type Servers, startServers } from "../../support/servers/servers.ts";

let servers: Servers;

beforeAll(async () => {
  servers = await startServers({ nodes: 1, containerCheckMs: 100 });
});

afterAll(() => servers?.close());

async function afterStreak(client: Client): Promise<string> {
  const parent = await ownPath(client);
  await lockNewKeys(client, parent, streakKeys);
  return parent;
}

test("after many new keys, a lock's directory is a container from the commit of its contender", async () => {
  await using client = await connect(servers.connectString);
  await using other = await connect(servers.connectString);
  const path = `${await afterStreak(client)}/key`;
  const lease = await new Mutex(client, path).acquire();
  expect((await other.exists(path))?.czxid).toBe(lease.fencingToken);
  await client.close();
  await eventually(async () => (await other.exists(path)) === undefined);
});

test("after a wrong prediction, the other locks of its transaction are acquired, but not its own", async () => {
  await using client = await connect(servers.connectString);
  await using other = await connect(servers.connectString);
  const parent = await afterStreak(client);
  const held = await new Mutex(other, `${parent}/taken`).acquire();
  const leases = await Promise.all(
    ["a", "taken", "b"].map((key) => new Mutex(client, `${parent}/${key}`).tryAcquire()),
  );
  expect(leases.map((lease) => lease && lease.fencingToken > held.fencingToken)).toEqual([true, undefined, true]);
});
