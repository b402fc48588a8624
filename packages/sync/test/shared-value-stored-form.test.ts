import { zookeeperTest } from "@quorate/testing/vitest";
import { expect } from "vitest";
import * as z from "zod";
import { type Client, SharedValue } from "../src/index.ts";

const test = zookeeperTest({ listen: false });

const levels = z.object({ zone: z.string(), level: z.string().default("info") });

async function stored(client: Client, path: string): Promise<unknown> {
  return JSON.parse(Buffer.from((await client.get(path)).data ?? []).toString());
}

test("edit() stores the placeholder in a string that is derived from the draft", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  await client.create("/derived", '["app:PASSWORD@db1"]');
  const schema = z.array(z.string().transform((text) => text.replace("PASSWORD", "hunter2")));
  const value = new SharedValue(client, "/derived", { schema });
  await value.edit((draft) => [...draft, ...draft.map((dsn) => dsn.replace("db1", "db2"))]);
  expect(await stored(client, value.path)).toEqual(["app:PASSWORD@db1", "app:PASSWORD@db2"]);
});

test("edit() stores an assigned value that equals the default", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  await client.create("/assigned", '{"zone":"a"}');
  const value = new SharedValue(client, "/assigned", { schema: levels });
  await value.edit((draft) => void (draft.level = "info"));
  expect(await stored(client, value.path)).toEqual({ zone: "a", level: "info" });
});

test("compareAndSet() stores a given value that equals the default", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  await client.create("/given", '{"zone":"a"}');
  const value = new SharedValue(client, "/given", { schema: levels });
  expect(await value.compareAndSet(await value.get(), { zone: "b", level: "info" })).toMatchObject({ swapped: true });
  expect(await stored(client, value.path)).toEqual({ zone: "b", level: "info" });
});

test("compareAndSet() rejects and names edit() if it would delete a key that the schema strips", async ({
  zookeeper,
}) => {
  await using client = await zookeeper.connect();
  await client.create("/stripped", '{"zone":"a","added":1}');
  const value = new SharedValue(client, "/stripped", { schema: levels });
  await expect(value.compareAndSet(await value.get(), { zone: "b", level: "info" })).rejects.toMatchObject({
    code: "SHARED_VALUE_INVALID",
    message: expect.stringContaining("edit()"),
  });
  expect(await stored(client, value.path)).toEqual({ zone: "a", added: 1 });
});

test("compareAndSet() rejects a value that omits a key that the schema renames, and stores one that has it", async ({
  zookeeper,
}) => {
  await using client = await zookeeper.connect();
  await client.create("/renamed", '{"max_rate":1,"paused_until":99}');
  const schema = z
    .object({ max_rate: z.number(), paused_until: z.number().optional() })
    .transform((limits) => ({ maxRate: limits.max_rate, pausedUntil: limits.paused_until }));
  const value = new SharedValue(client, "/renamed", { schema });
  const seen = await value.get();
  await expect(value.compareAndSet(seen, { max_rate: 2 })).rejects.toMatchObject({ code: "SHARED_VALUE_INVALID" });
  expect(await value.compareAndSet(seen, { max_rate: 2, paused_until: 5 })).toMatchObject({ swapped: true });
  expect(await stored(client, value.path)).toEqual({ max_rate: 2, paused_until: 5 });
});
