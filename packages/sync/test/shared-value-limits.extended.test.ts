import { gzipSync } from "node:zlib";
import { zookeeperTest } from "@quorate/testing/vitest";
import { expect } from "vitest";
import { failureOf } from "../../../test/support/failures.ts";
import { SharedValue } from "../src/index.ts";

const test = zookeeperTest({ listen: false });

const nested = "[".repeat(5_000) + "]".repeat(5_000);

test.for([
  ["depth", nested],
  ["decoded size", gzipSync(`[${"{},".repeat(5_000_000)}{}]`)],
] as const)("a value that exceeds the %s limit is invalid, and watch() continues", async ([, data], { zookeeper }) => {
  await using client = await zookeeper.connect();
  const value = new SharedValue(client, `/limits-${data.length}`);
  await value.set(1);
  const states = value.watch();
  expect((await states.next()).value).toMatchObject({ value: 1 });
  await client.set(value.path, data);
  expect((await states.next()).value).toMatchObject({ kind: "invalid", error: { code: "SHARED_VALUE_INVALID" } });
  expect(await failureOf(value.get())).toMatchObject({ code: "SHARED_VALUE_INVALID" });
  expect(await failureOf(value.edit(() => 2))).toMatchObject({ code: "SHARED_VALUE_INVALID" });
  await value.set(3);
  expect((await states.next()).value).toMatchObject({ value: 3 });
  await states.return?.();
});

test("set() rejects a value that exceeds the depth limit and writes nothing", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  const value = new SharedValue(client, "/too-deep");
  expect(await failureOf(value.set(JSON.parse(nested)))).toMatchObject({ code: "SHARED_VALUE_INVALID" });
  expect(await client.exists(value.path)).toBeUndefined();
});
