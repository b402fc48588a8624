import { setImmediate } from "node:timers/promises";
import { request } from "undici";
import { expect, onTestFinished, test, vi } from "vitest";
import { HttpBackend } from "../../../../test/support/network/http-backend.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ServiceRegistry } from "../../src/index.ts";
import { createDispatcher } from "../../src/undici.ts";

test("the dispatcher sends one request to an instance that hangs after its ejection", async () => {
  vi.useFakeTimers({ toFake: ["performance", "setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const registry = new ServiceRegistry(await (await zookeeperForTest({ listen: true })).open());
  const [healthy, broken] = [await HttpBackend.listen("healthy"), await HttpBackend.listen("broken")];
  for (const backend of [healthy, broken]) {
    onTestFinished(() => backend.close());
    await registry.register({ name: "orders", address: "127.0.0.1", port: backend.port });
  }
  const dispatcher = createDispatcher(registry, { ejection: { failures: 1, ejectionMs: 1_000 } });
  onTestFinished(() => dispatcher.destroy());
  const get = async (path: string) => (await request(`http://orders.service${path}`, { dispatcher })).body.text();
  broken.status = 500;
  expect(new Set([await get("/"), await get("/")])).toEqual(new Set(["healthy", "broken"]));
  await vi.advanceTimersByTimeAsync(1_000);

  for (let sent = 1; sent <= 10; sent++) {
    const response = get("/hang");
    // The dispatcher is destroyed while the broken instance still has its request.
    response.catch(() => {});
    // The polls of vitest would advance the fake clock.
    while (healthy.hanging.length + broken.hanging.length < sent) await setImmediate();
    const pending = healthy.hanging.find(({ writableEnded }) => !writableEnded);
    if (pending === undefined) continue;
    pending.end();
    await response;
  }
  expect([healthy.hanging.length, broken.hanging.length]).toEqual([9, 1]);
});
