import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ConfigWatcher } from "@quorate/config";
import type { Client } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import type { EmbeddedServer } from "@quorate/testing";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { Call, type Called, call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let directory: string;

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  server = zookeeper.server;
  directory = await zookeeper.temporaryDirectory();
  client = await zookeeper.open();
});

afterEach(() => {
  vi.unstubAllEnvs();
});

async function copy(...exportFlags: readonly string[]): Promise<Called> {
  const file = join(directory, "export.json");
  await call(["export", "/old", "-o", file, ...exportFlags], server);
  return call(["import", file, "/new"], server);
}

test("a sequential znode created after an import sorts after the imported ones", async () => {
  await client.create("/old");
  server.setSequenceCounter("/old", 600);
  await client.create("/old/job-", "a", { mode: "persistent-sequential" });
  expect(await copy()).toMatchObject({ status: 0, stderr: "" });
  await client.create("/new/job-", "b", { mode: "persistent-sequential" });
  expect((await client.children("/new")).sort()).toEqual(["job-0000000600", "job-0000000601"]);
});

test.each([5_000_000, 2 ** 31 - 1])("import rejects a sequence counter at %i", async (counter) => {
  await client.create("/old");
  server.setSequenceCounter("/old", counter);
  await client.create("/old/job-", "a", { mode: "persistent-sequential" });
  expect(await copy()).toMatchObject({ status: 2, stderr: expect.stringContaining("sequence counter of /new") });
  expect(await client.exists("/new")).toBeUndefined();
});

test("import warns that an exported contender would hold its lock forever", async () => {
  await using _lease = await new Mutex(client, "/old").acquire();
  expect((await copy("--ephemeral")).stderr).toContain("was ephemeral and is now persistent");
});

test.each([
  ["with history", [], [7, 6, 5, 4, 3]],
  ["without history", ["100"], [8, 7, 6, 5, 4, 3]],
])("history numbers continue after an import if the last write was %s", async (_, foreignWrites, numbers) => {
  await using old = await ConfigWatcher.open(client, "/old/app", { history: 4, default: 0 as unknown });
  for (let value = 0; value <= 6; value++) await old.set(value);
  for (const data of foreignWrites) await client.set("/old/app", data);
  expect(await copy()).toMatchObject({ status: 0, stderr: "" });
  await using config = await ConfigWatcher.open(client, "/new/app", { history: 10 });
  expect(config.version).toMatchObject({ value: old.value, version: old.version.version });
  await config.set(7);
  expect((await config.history()).map(({ version }) => version)).toEqual(numbers);
  expect((await config.rollback(4)).value).toBe(4);
});

test("config edit does not overwrite a znode that was recreated with the same version", async () => {
  skipWithout("POSIX commands");
  await client.create("/app", "1");
  const mayEnd = join(directory, "may-end");
  vi.stubEnv("TMPDIR", directory);
  vi.stubEnv(
    "VISUAL",
    `f() { printf 2 > $1; mkdir ${directory}/open; until [ -e ${mayEnd} ]; do sleep 0.05; done; }; f`,
  );
  const editing = new Call(["config", "edit", "/app"], server);
  await eventually(() => rm(join(directory, "open"), { recursive: true }).then(() => true));
  await client.transaction().delete("/app").create("/app", "50").commit();
  await writeFile(mayEnd, "");
  expect(await editing.result).toMatchObject({ status: 4 });
  expect(Buffer.from((await client.get("/app")).data ?? []).toString()).toBe("50");
});

test("locks does not list the parent of a directory named like block-0", async () => {
  await using _lease = await new Mutex(client, "/disks/block-0").acquire();
  await client.create("/disks/block-0000000001");
  const { stdout } = await call(["locks", "/disks", "--json"], server);
  expect(JSON.parse(stdout)).toMatchObject({ holders: [], locks: [{ path: "/disks/block-0" }] });
});
