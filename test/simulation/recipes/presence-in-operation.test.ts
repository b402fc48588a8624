import assert from "node:assert/strict";
import { EphemeralNode, Group, watchAlive } from "@quorate/liveness";
import { ServiceRegistry } from "@quorate/registry";
import { textOf } from "../support/data-losses.ts";
import { destructive, operationsScenario } from "../support/deployment.ts";
import { leavesBehind } from "../support/left-behind.ts";
import { pause } from "../support/pause.ts";
import { calmMs, eventually } from "../support/storm.ts";

const names = ["a", "b", "c"];

for (const [faults, kinds] of [...destructive, ["crash loops", ["crash-loops", "eager-reaping"]]] as const) {
  operationsScenario(
    `EphemeralNode and Group end with the newest data of each process, under ${faults}`,
    async (deployment) => {
      const { world, zookeeper } = deployment;
      const newest = new Map<string, string>();
      let stored = new Map<string, string>();
      zookeeper.onCommit(({ znodes }) => {
        stored = new Map(names.map((name) => [name, textOf(znodes.get(`/alive/${name}`))]));
      });
      let writes = 0;
      let isOver = false;
      for (const name of names) {
        deployment.process(name, async (client) => {
          const next = (): string => {
            newest.set(name, String(++writes));
            return String(writes);
          };
          await using node = await EphemeralNode.keep(client, `/alive/${name}`, next());
          await using _ = await new Group(client, "/group").join(name);
          for (; world.now < calmMs / 2; await pause(1_500)) await node.set(next());
          while (!isOver) await pause(500);
        });
      }
      const view = new Set<string>();
      deployment.process("watcher", async (client) => {
        view.clear();
        for await (const event of new Group(client, "/group").watch()) {
          if (event.type === "snapshot") for (const { id } of event.members) view.add(id);
          else {
            assert.equal(
              view.has(event.member.id),
              event.type !== "joined",
              `${event.member.id} ${event.type} unexpectedly`,
            );
            if (event.type === "joined") view.add(event.member.id);
            if (event.type === "left") view.delete(event.member.id);
          }
        }
      });
      const statuses = new Map<string, string>();
      deployment.process("monitor", async (client) => {
        statuses.clear();
        for await (const { path, status } of watchAlive(client, "/alive", { mode: "children", graceMs: 1_000 })) {
          statuses.set(path, status);
        }
      });
      await deployment.storm(kinds);
      await world.run("5s");
      await eventually(world, () => {
        assert.deepEqual(stored, newest);
        assert.deepEqual([...view].sort(), names);
        for (const name of names) assert.equal(statuses.get(`/alive/${name}`), "alive");
      });
      isOver = true;
      await eventually(world, () => assert.deepEqual([...view], []));
      await leavesBehind(world, zookeeper);
    },
  );

  operationsScenario(
    `ServiceRegistry lists each instance with its newest details, under ${faults}`,
    async (deployment) => {
      const { world } = deployment;
      const serviceTypes = { a: "DYNAMIC", b: "STATIC", c: "PERMANENT" } as const;
      const ports: Record<string, number> = {};
      let lastPort = 0;
      for (const [id, serviceType] of Object.entries(serviceTypes)) {
        deployment.process(id, async (client) => {
          const next = (): { port: number } => {
            ports[id] = ++lastPort;
            return { port: lastPort };
          };
          const registration = await new ServiceRegistry(client).register({
            name: "orders",
            id,
            address: id,
            serviceType,
            ...next(),
          });
          for (; world.now < calmMs / 2; await pause(1_500)) await registration.update(next());
          await new Promise(() => {});
        });
      }
      let found = (): unknown => undefined;
      deployment.process("caller", async (client) => {
        const orders = await new ServiceRegistry(client).discover("orders");
        found = () => Object.fromEntries(orders.instances.map(({ id, port }) => [id, port]));
        await new Promise(() => {});
      });
      await deployment.storm(kinds);
      await world.run("5s");
      await eventually(world, () => assert.deepEqual(found(), ports));
    },
  );
}
