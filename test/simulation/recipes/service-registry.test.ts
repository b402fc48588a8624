import assert from "node:assert/strict";
import { ServiceRegistry } from "@quorate/registry";
import { connected, quick } from "../support/connected.ts";
import { leavesBehind } from "../support/left-behind.ts";
import { pause } from "../support/pause.ts";
import { scenario } from "../support/scenario.ts";
import { eventually, storm, throughStorm } from "../support/storm.ts";

const names = ["a", "b", "c"];

scenario("discover() converges to exactly the registered instances, with their latest details", 40, async (world) => {
  const zookeeper = world.ensemble(quick);
  const ports = new Map<string, number>();
  const found = new Map<string, () => unknown>();
  let isOver = false;
  for (const name of names) {
    world.process(name, async () => {
      await using client = await connected(zookeeper);
      const registry = new ServiceRegistry(client);
      ports.set(name, 1);
      await using registration = await registry.register({ name: "orders", id: name, address: name, port: 1 });
      for (let port = 2; world.now < storm.until; port++) {
        ports.set(name, port);
        await registration.update({ port });
        await pause(1_500);
      }
      while (name !== "a" && !isOver) await pause(500);
    });
  }
  for (const caller of ["x", "y"]) {
    world.process(caller, async () => {
      const client = await connected(zookeeper);
      const orders = await new ServiceRegistry(client).discover("orders");
      await orders.waitFor({ atLeast: 2 });
      found.set(caller, () => Object.fromEntries(orders.instances.map(({ id, port }) => [id, port])));
    });
  }
  const assertFound = (instances: unknown): void => {
    for (const caller of ["x", "y"]) assert.deepEqual(found.get(caller)?.(), instances);
  };
  await throughStorm(world);
  await eventually(world, () => assertFound({ b: ports.get("b"), c: ports.get("c") }));
  isOver = true;
  await eventually(world, () => assertFound({}));
  await leavesBehind(world, zookeeper);
});
