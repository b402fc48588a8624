import assert from "node:assert/strict";
import { ServiceRegistry } from "@quorate/registry";
import { connected, quick } from "../support/connected.ts";
import { destructive, operationsScenario } from "../support/deployment.ts";
import { leavesBehind } from "../support/left-behind.ts";
import { pause } from "../support/pause.ts";
import { scenario } from "../support/scenario.ts";
import { eventually, storm, throughStorm } from "../support/storm.ts";

const names = ["a", "b", "c"];

scenario("discover() converges to exactly the registered instances, with their latest details", 10, async (world) => {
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

scenario("a health check changes a registration only after its threshold of consecutive results", 5, async (world) => {
  const zookeeper = world.ensemble(quick);
  /** The results that each instance's check repeats. */
  const results = {
    blips: [true, true, false, false],
    flaps: [true, false],
    fails: [true, true, false, false, false],
  };
  for (const [id, pattern] of Object.entries(results)) {
    world.process(id, async () => {
      const client = await connected(zookeeper);
      let checks = 0;
      const check = (): boolean | undefined =>
        id === "fails" && world.now >= storm.until ? false : pattern[checks++ % pattern.length];
      const healthCheck = { check, intervalMs: 200, failureThreshold: 3, successThreshold: 2 };
      await new ServiceRegistry(client).register({ name: "orders", id, address: id, healthCheck });
      await new Promise(() => {});
    });
  }
  const entries = (): [string, bigint][] =>
    [...(zookeeper.leader?.state.tree.nodes ?? [])]
      .filter(([path]) => path.includes("/orders/"))
      .map(([path, { czxid }]) => [path, czxid]);
  await throughStorm(world);
  await eventually(world, async () => {
    const before = entries();
    assert.deepEqual(
      before.map(([path]) => path),
      ["/services/orders/blips"],
    );
    await world.run("2s");
    assert.deepEqual(entries(), before);
  });
});

for (const version of ["3.5.10", "3.9.3"]) {
  scenario(`discover() converges on ${version} for a large service whose entries are recreated`, 3, async (world) => {
    const zookeeper = world.ensemble({ ...quick, version });
    const client = await connected(zookeeper);
    const pathOf = (id: number): string => `/services/orders/${id}`;
    const entryOf = (id: number, port: number): string => JSON.stringify({ name: "orders", id: String(id), port });
    await client.create(pathOf(0), entryOf(0, 1), { parents: true });
    await Promise.all(Array.from({ length: 39 }, (_, id) => client.create(pathOf(id + 1), entryOf(id + 1, 1))));
    const orders = await new ServiceRegistry(await connected(zookeeper)).discover("orders");
    world.process("writer", async () => {
      await using writer = await connected(zookeeper);
      for (let port = 2; world.now < storm.until; port++) {
        const id = port % 4;
        const [path, entry] = [pathOf(id), entryOf(id, port)];
        const writes = [() => writer.delete(path), () => writer.create(path, entry), () => writer.set(path, entry)];
        await Promise.allSettled([0, 1, 2].map(async () => writes[Math.floor(Math.random() * 3)]?.()));
        await pause(200);
      }
    });
    await throughStorm(world);
    await world.run("5s");
    await eventually(world, () => {
      const nodes = [...(zookeeper.members[0]?.state.tree.nodes ?? [])].filter(([path]) => path.includes("/orders/"));
      const stored = nodes.map(([path, { data }]) => `${path} ${JSON.parse(Buffer.from(data ?? []).toString()).port}`);
      assert.deepEqual(orders.instances.map(({ path, port }) => `${path} ${port}`).sort(), stored.sort());
    });
  });
}

for (const [faults, kinds] of destructive) {
  operationsScenario(
    `keepLastMs and warmUpMs always leave an instance to pick, under ${faults}`,
    async (deployment) => {
      const { world } = deployment;
      for (const id of [...names, "drained"]) {
        deployment.process(id, async (client) => {
          await new ServiceRegistry(client).register({ name: "orders", id, address: id, enabled: id !== "drained" });
          await new Promise(() => {});
        });
      }
      let found = (): unknown => undefined;
      deployment.process("caller", async (client) => {
        const orders = await new ServiceRegistry(client).discover("orders", { keepLastMs: 600_000, warmUpMs: 5_000 });
        found = () => [orders.source, ...orders.instances.map(({ id }) => id).sort()];
        for (await orders.waitFor(); ; await pause(50)) {
          assert.ok(names.includes(orders.pick()?.id ?? "none"), "no enabled instance was picked");
          assert.ok(orders.stale || orders.source === "server", "kept instances are not marked stale");
        }
      });
      await deployment.storm(kinds);
      await eventually(world, () => assert.deepEqual(found(), ["server", ...names, "drained"]));
    },
  );
}
