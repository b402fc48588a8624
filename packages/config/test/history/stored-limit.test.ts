import type { Client } from "@quorate/core";
import { expect, test } from "vitest";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { ConfigWatcher } from "../../src/index.ts";

let client: Client;

zookeeperForFile(async (zookeeper) => {
  client = await zookeeper.open();
});

/** Returns the length of the history after the writes. */
async function write(path: string, keep: number | "stored", count: number): Promise<number> {
  await using config = await ConfigWatcher.open(client, path, { history: { keep }, default: 0 as unknown });
  for (let value = 0; value < count; value++) await config.set(value);
  return (await client.children(`/.history${path}`)).length;
}

test('keep: "stored" limits a new history to 20 versions', async () => {
  expect(await write("/new", "stored", 22)).toBe(20);
});

test.each([
  ["keeps the length of a full history", 5, 3],
  ["deletes nothing from a history that was never full", 2, 5],
])('keep: "stored" %s if the index has no limit', async (_, count, length) => {
  const path = `/released-${count}`;
  await write(path, 3, count);
  const { versions } = JSON.parse(Buffer.from((await client.get(`/.history${path}`)).data ?? []).toString());
  await client
    .transaction()
    .set(path, "0")
    .set(`/.history${path}`, JSON.stringify({ format: 1, versions }))
    .commit();
  expect(await write(path, "stored", 3)).toBe(length);
});
