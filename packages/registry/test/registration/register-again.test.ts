import { expect, test } from "vitest";
import { clientForEach } from "../../../core/test/support/client-for-each.ts";
import { ServiceRegistry } from "../../src/index.ts";

const opened = clientForEach();

test("register() succeeds for the same id after an earlier call has failed", async () => {
  const registry = new ServiceRegistry(opened.client);
  const instance = { name: "orders", id: "a", address: "192.0.2.1", port: 80 };
  await expect(registry.register({ ...instance, signal: AbortSignal.abort() })).rejects.toMatchObject({
    code: "ABORTED",
  });
  const registering = registry.register(instance);
  await opened.driver.session.serve();
  expect((await registering).isPresent).toBe(true);
  expect(opened.driver.tree.children("/services/orders")).toEqual(["a"]);
  await Promise.all([registry.close(), opened.driver.session.serve()]);
});
