import { AtomicCounter, IdGenerator } from "@quorate/sync";
import { expect, test } from "vitest";
import { zookeeperForTest } from "../../support/zookeeper.ts";

test.for(["10000009", "-1000009"])("a counter without a layout rejects the text %s", async (text) => {
  const client = await (await zookeeperForTest()).open();
  await client.create("/count", text);
  const error = { code: "COUNTER_DATA", message: expect.stringContaining('layout: "text"') };
  await expect(new AtomicCounter(client, "/count").get()).rejects.toMatchObject(error);
  await expect(new AtomicCounter(client, "/count").increment()).rejects.toMatchObject(error);
  await expect(new IdGenerator(client, "/count").next()).rejects.toMatchObject({ code: "COUNTER_DATA" });
  expect(await new AtomicCounter(client, "/count", { layout: "text" }).get()).toBe(BigInt(text));
});

test("a binary number whose bytes are digits is read with the int64 layout, or with a high initial id", async () => {
  const client = await (await zookeeperForTest()).open();
  const initial = 0x3132333435363738n;
  await client.create("/count", "12345678");
  expect(await new AtomicCounter(client, "/count", { layout: "int64" }).get()).toBe(initial);
  expect(await new IdGenerator(client, "/count", { initial }).next()).toBe(initial + 1n);
});
