import { AsyncLocalStorage } from "node:async_hooks";
import { ConfigWatcher } from "@quorate/config";
import { Mutex } from "@quorate/lock";
import { expect, test } from "vitest";
import { zookeeperForTest } from "../../support/zookeeper.ts";

test("a listener that is added inside run() keeps the application's context, and does not share the lock", async () => {
  const client = await (await zookeeperForTest()).open({ logger: false });
  await using config = await ConfigWatcher.open(client, "/app", { default: {} });
  const mutex = new Mutex(client, "/lock", { reentrant: true });
  const tenant = new AsyncLocalStorage<string>();
  const seen = await mutex.run(async () => {
    const notified = new Promise((resolve) => {
      tenant.run("subscriber", () =>
        config.on("change", () => resolve(Promise.all([Promise.resolve(tenant.getStore()), mutex.tryAcquire()]))),
      );
    });
    await client.create("/app", '{"size":2}');
    return notified;
  });
  expect(seen).toEqual(["subscriber", undefined]);
});
