import type { Client } from "@quorate/core";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigWatcher } from "../../src/index.ts";

const path = "/config/app";
const head = "/config/.history/app";
let client: Client;
let operator: Client;

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  [client, operator] = [await zookeeper.open(), await zookeeper.open()];
  await operator.create(path, "1", { parents: true });
});

async function stored(at = path): Promise<string> {
  return Buffer.from((await operator.get(at)).data ?? []).toString();
}

async function recreate(data: string): Promise<void> {
  await operator.transaction().delete(path).create(path, data).commit();
}

/** Copies znode by znode, as backup tools do. */
async function copy(from: string, to: string): Promise<void> {
  await operator.create(to, (await operator.get(from)).data);
  for (const name of await operator.children(from)) await copy(`${from}/${name}`, `${to}/${name}`);
}

describe("set()", () => {
  test("writes only if the znode has the given version", async () => {
    await using config = await ConfigWatcher.open(client, path);
    await config.set(2, { version: 0, timeoutMs: 30_000 });
    await expect(config.set(3, { version: 0, timeoutMs: 30_000 })).rejects.toMatchObject({ code: "BAD_VERSION" });
    expect(await stored()).toBe("2");
  });

  test.each([
    { ifVersion: 0, timeoutMs: 30_000 },
    { version: -1 },
    { version: "0" },
    { version: null },
    { version: {} },
  ])("rejects %j before it writes", async (options) => {
    await using config = await ConfigWatcher.open(client, path);
    await expect(config.set(2, options as never)).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
    expect(await stored()).toBe("1");
  });

  test("rejects a version object of a znode that was recreated with the same number", async () => {
    await using config = await ConfigWatcher.open(client, path);
    const { version } = config;
    await recreate("50");
    await eventually(() => config.version.value === 50);
    await expect(config.set(2, { version })).rejects.toMatchObject({ code: "BAD_VERSION" });
    expect(await stored()).toBe("50");
    await config.set(51, { version: config.version });
    expect(await stored()).toBe("51");
  });

  test("rejects the number that the watcher returned for an earlier znode, and accepts it when it is read again", async () => {
    await using config = await ConfigWatcher.open(client, path);
    const { version } = config.version;
    await recreate("50");
    await eventually(() => config.value === 50);
    await expect(config.set(2, { version })).rejects.toMatchObject({ code: "BAD_VERSION" });
    expect(await stored()).toBe("50");
    await config.set(51, { version: config.version.version });
    expect(await stored()).toBe("51");
  });
});

test.each([undefined, 5])(
  "edit() runs again if the znode is recreated during its callback (history: %s)",
  async (history) => {
    await using config = await ConfigWatcher.open(client, path, { history });
    await config.edit(async (value) => {
      if (value === 1) await recreate("50");
      return Number(value) + 1;
    });
    expect(await stored()).toBe("51");
  },
);

test("edit() keeps the records of a history that is recreated during its callback", async () => {
  await using config = await ConfigWatcher.open(client, path, { history: 5 });
  await config.set(2);
  await config.edit(async (value) => {
    if ((await operator.children(head)).length === 2) {
      await operator.delete(head, { recursive: true });
      await operator.create(head, JSON.stringify({ format: 1, versions: [] }));
    }
    return Number(value) + 1;
  });
  expect((await config.history()).map(({ value }) => value)).toEqual([3, 2]);
});

test("the versions of a copied configuration continue after the highest one in its history", async () => {
  await using original = await ConfigWatcher.open(client, path, { history: 4 });
  for (let value = 2; value <= 7; value++) await original.set(value);
  await copy("/config", "/copy");
  await using config = await ConfigWatcher.open(client, "/copy/app", { history: 10 });
  const seen: unknown[] = [];
  config.on("change", ({ value }) => seen.push(value));
  config.on("missing", () => seen.push("missing"));
  expect(await config.set(8)).toMatchObject({ version: 7 });
  await config.set(9);
  expect((await config.history()).map(({ version }) => version)).toEqual([8, 7, 0, 6, 5, 4, 3]);
  expect(seen).toEqual([8, 9]);
  await config.rollback(3);
  expect(await stored("/copy/app")).toBe("4");
});

test("rollback() does not use the bytes of a recreated entry with the same name", async () => {
  await using config = await ConfigWatcher.open(client, path, { history: 5 });
  await config.set(2);
  const entry = `${head}/0000000001`;
  const get = client.get.bind(client);
  vi.spyOn(client, "get").mockImplementation(async (at, options) => {
    if (at === entry) await operator.transaction().delete(entry).create(entry, "666").commit();
    return get(at, options);
  });
  await expect(config.rollback(0)).rejects.toMatchObject({ code: "VERSION_NOT_KEPT" });
  expect(await stored()).toBe("2");
});

test("history() treats an index with malformed records as empty", async () => {
  const versions = [{ entry: "0000000001", version: 0, mzxid: "x" }];
  await operator.create(head, JSON.stringify({ format: 1, versions }), { parents: true });
  await operator.create(`${head}/0000000001`, "0");
  await using config = await ConfigWatcher.open(client, path, { history: 5 });
  expect((await config.history()).map(({ value }) => value)).toEqual([1]);
});
