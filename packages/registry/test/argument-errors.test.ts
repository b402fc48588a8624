import { zookeeperTest } from "@quorate/testing/vitest";
import { expect } from "vitest";
import { ServiceRegistry } from "../src/index.ts";

const test = zookeeperTest();

test("argument errors of discover() and update() name that call", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  await using registry = new ServiceRegistry(client, { basePath: "/services" });
  for (const name of ["", "a/b", ".."]) {
    await expect(registry.discover(name)).rejects.toMatchObject({ code: "INVALID_ARGUMENT", op: "discover" });
  }
  const registration = await registry.register({ name: "a", address: "10.0.0.1", port: 1, springCloud: true });
  for (const details of [{ port: 0 }, { address: "" }, { uriSpec: "{" }, { payload: 1n }, { payload: [] }]) {
    await expect(registration.update(details)).rejects.toMatchObject({ code: "INVALID_ARGUMENT", op: "update" });
  }
});
