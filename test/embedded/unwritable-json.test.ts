import { inspect } from "node:util";
import { ConfigWatcher } from "@quorate/config";
import { type Client } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { Queue, SharedValue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { describe, expect, test } from "vitest";
import { failureOf } from "../support/failures.ts";
import { zookeeperForFile } from "../support/zookeeper.ts";

let server: EmbeddedServer;
let client: Client;
let config: ConfigWatcher;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  client = await zookeeper.open();
  await client.create("/config", '{"order":{}}');
  await client.create("/value", "{}");
  config = await ConfigWatcher.open(client, "/config");
});

const fail = (): never => {
  throw new Error("secret");
};
const circular = { order: { note: "secret", items: [] as unknown[] } };
circular.order.items.push(circular.order);

type Write = (value: unknown) => Promise<unknown>;

const replacements: [string, string, Write][] = [
  ["Queue.put()", "ITEM_INVALID", (value) => new Queue(client, "/queue").put(value)],
  ["SharedValue.set()", "SHARED_VALUE_INVALID", (value) => new SharedValue(client, "/value").set(value)],
  ["ConfigWatcher.set()", "CONFIG_INVALID", (value) => config.set(value)],
];

async function expectRejection(write: () => Promise<unknown>, code: string, reason: string): Promise<void> {
  const { znodes } = server.snapshot();
  const error = await failureOf(write);
  expect(error).toMatchObject({ code, message: expect.stringContaining(reason) });
  expect(inspect(error, { depth: null })).not.toMatch(/secret|424242/);
  expect(server.snapshot().znodes).toEqual(znodes);
}

describe.each<[string, string, Write]>([
  ...replacements,
  ["SharedValue.edit()", "SHARED_VALUE_INVALID", (value) => new SharedValue(client, "/value").edit(() => value)],
  ["ConfigWatcher.edit()", "CONFIG_INVALID", (value) => config.edit(() => value)],
  ["register()", "INVALID_ARGUMENT", (payload) => new ServiceRegistry(client).register({ name: "a", payload })],
])("%s", (_, code, write) => {
  test.for<[string, unknown, string]>([
    ["a boxed bigint", { id: Object(424242n) as object }, "id: cannot be written as JSON: it is a BigInt object"],
    ["a cycle", circular, "order.items.0: cannot be written as JSON: it is a circular reference"],
    ["a toJSON() that throws", { at: { toJSON: fail } }, "at: cannot be written as JSON: its toJSON() threw an error"],
    [
      "a getter that throws",
      Object.defineProperty({}, "total", { get: fail, enumerable: true }),
      "total: cannot be written as JSON: its getter threw an error",
    ],
  ])("rejects %s with the reason and the path, without data", ([, value, reason]) =>
    expectRejection(() => write(value), code, reason),
  );
});

describe.each(replacements)("%s", (_, code, write) => {
  test.for<[string, unknown, string]>([
    ["undefined", undefined, "it is undefined"],
    ["a function", () => "secret", "it is a function"],
    ["a symbol", Symbol("secret"), "it is a symbol"],
    ["a toJSON() without a result", { toJSON: () => {} }, "its toJSON() returned undefined"],
  ])("rejects %s as the whole value with the reason", ([, value, reason]) =>
    expectRejection(() => write(value), code, `cannot be written as JSON: ${reason}`),
  );
});

test("ConfigWatcher.edit() rejects a function as the whole value with the reason", () =>
  expectRejection(() => config.edit(() => fail), "CONFIG_INVALID", "the callback returned a function"));

test("an unencodable value's issue has its path as an array of keys", async () => {
  const error = await failureOf(() => new Queue(client, "/queue").put({ ids: [Number.NaN] }));
  expect(error).toMatchObject({ reason: "unencodable", issues: [{ path: ["ids", 0] }] });
});
