import { beforeEach, describe, expect, test, vi } from "vitest";
import { type ZooKeeperFixture, zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { type Client, ConfigWatcher, type SetOptions } from "../../src/index.ts";

let zookeeper: ZooKeeperFixture;

beforeEach(async () => {
  zookeeper = await zookeeperForTest();
});

type Config = ConfigWatcher<{ n: number }>;

// oxlint-disable-next-line typescript/no-explicit-any -- a request's body has no type
const throughJson = (value: unknown): any => JSON.parse(JSON.stringify(value));

async function open(client: Client, history?: number): Promise<Config> {
  const schema = { "~standard": { version: 1, vendor: "test", validate: (value: unknown) => ({ value }) } } as const;
  return (await ConfigWatcher.open(client, `/${crypto.randomUUID()}`, {
    schema,
    default: { n: 0 },
    history,
  })) as Config;
}

const writes = {
  set: (config: Config, n: number, options: SetOptions) => config.set({ n }, options),
  edit: (config: Config, n: number, options: SetOptions) => config.edit(() => ({ n }), options),
};

describe.for(Object.entries(writes))("%s()", ([, write]) => {
  test.for([undefined, 5])("accepts a version from JSON until it is replaced, with history %s", async (history) => {
    await using config = await open(await zookeeper.open(), history);
    for (const n of [1, 2]) {
      const version = throughJson(config.version);
      await write(config, n, { version });
      await expect(write(config, 9, { version })).rejects.toMatchObject({ code: "BAD_VERSION" });
    }
    expect(config.value).toEqual({ n: 2 });
  });

  test("rejects a version from JSON that has another time", async () => {
    await using config = await open(await zookeeper.open());
    const version = { ...throughJson(await config.set({ n: 1 })), time: "2001-01-01T00:00:00.000Z" };
    await expect(write(config, 2, { version })).rejects.toMatchObject({ code: "BAD_VERSION" });
  });

  test.for([{ mzxid: "" }, { mzxid: "0x1" }, { mzxid: 1 }, { time: "soon" }, { version: "0" }, { version: undefined }])(
    "rejects a version with %o",
    async (fields) => {
      await using config = await open(await zookeeper.open());
      const version = { ...throughJson(await config.set({ n: 1 })), ...fields };
      await expect(write(config, 2, { version })).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
    },
  );

  test("records its author for that write only", async () => {
    await using config = await open(await zookeeper.open(), 5);
    expect(await write(config, 1, { author: "ada" })).toMatchObject({ author: "ada" });
    await write(config, 2, {});
    expect((await config.history()).map(({ author }) => author)).toEqual([undefined, "ada"]);
  });

  test("rejects an author that would not be recorded", async () => {
    const client = await zookeeper.open();
    await using plain = await open(client);
    await expect(write(plain, 1, { author: "ada" })).rejects.toThrow('"history" option');
    await using config = await open(client, 5);
    await expect(write(config, 1, { author: throughJson({ id: 1 }) })).rejects.toThrow("author must be a string");
    expect(await client.exists(plain.path)).toBeUndefined();
  });
});

test("edit() with a version does not run its callback again after a conflict", async () => {
  const [client, other] = [await zookeeper.open(), await zookeeper.open()];
  await using config = await open(client);
  const version = await config.set({ n: 1 });
  const change = vi.fn(async (draft: { n: number }) => {
    await other.set(config.path, '{"n":5}');
    draft.n++;
  });
  await expect(config.edit(change, { version })).rejects.toMatchObject({ code: "BAD_VERSION" });
  expect(change).toHaveBeenCalledOnce();
  expect(Buffer.from((await other.get(config.path)).data ?? []).toString()).toBe('{"n":5}');
});

test("rollback() accepts an entry, an mzxid and a version from JSON, and an author", async () => {
  await using config = await open(await zookeeper.open(), 2);
  for (const n of [1, 2]) await config.set({ n });
  const [newest, oldest] = throughJson(await config.history());
  expect(await config.rollback(oldest, { version: newest, author: "ada" })).toMatchObject({
    value: { n: 1 },
    author: "ada",
  });
  await expect(config.rollback(newest, { version: newest })).rejects.toMatchObject({ code: "BAD_VERSION" });
  expect(await config.rollback(newest.mzxid)).toMatchObject({ value: { n: 2 } });
});

test("rollback() rejects a version number in a string", async () => {
  await using config = await open(await zookeeper.open(), 20);
  for (let n = 0; n < 10; n++) await config.set({ n });
  await expect(config.rollback("7")).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  expect(config.value).toEqual({ n: 9 });
});
