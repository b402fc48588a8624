import type { Client } from "@quorate/core";
import { connect } from "@quorate/core";
import { EphemeralNode, Group } from "@quorate/liveness";
import { type Registration, ServiceRegistry } from "@quorate/registry";
import { type SimulatedEnsemble, type SimulatedProcess, simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, it } from "vitest";

const path = "/services/orders/one";

/** A process that registers the id `one`. */
interface Instance {
  readonly process: SimulatedProcess;
  readonly registration: Registration;
  isHealthy: boolean;
}

interface Scene {
  readonly world: World;
  readonly zookeeper: SimulatedEnsemble;
  readonly operator: Client;
  connect(): Promise<Client>;
  /** The entry on the server. */
  entry(): Promise<{ port: number; enabled?: boolean } | undefined>;
}

function scenario(title: string, play: (scene: Scene) => Promise<void>): void {
  it(title, () =>
    simulate({ runs: 2 }, async (world) => {
      const zookeeper = world.ensemble({ members: 1 });
      const open = (): Promise<Client> => connect(zookeeper.connectString, { sessionTimeoutMs: 5_000 });
      await using operator = await open();
      const entry: Scene["entry"] = async () => {
        await world.run("2s");
        if ((await operator.exists(path)) === undefined) return undefined;
        return JSON.parse(Buffer.from((await operator.get(path)).data ?? []).toString());
      };
      await play({ world, zookeeper, operator, connect: open, entry });
    }),
  );
}

describe.each(["DYNAMIC", "STATIC", "PERMANENT"] as const)(
  "with two %s registrations of the same id",
  (serviceType) => {
    function start(scene: Scene, port: number, isHealthy = true): Promise<Instance> {
      return new Promise((resolve) => {
        const health = { isHealthy };
        const process = scene.world.process(`port ${port}`, async () => {
          const registry = new ServiceRegistry(await scene.connect(), { basePath: "/services" });
          const healthCheck = { check: () => health.isHealthy, intervalMs: 500 };
          const options = { name: "orders", id: "one", address: "10.0.0.1", port, serviceType, healthCheck };
          resolve(Object.assign(health, { process, registration: await registry.register(options) }));
        });
      });
    }

    async function drain({ registration }: Instance): Promise<void> {
      const draining = registration.update({ enabled: false }, { timeoutMs: 1_000 });
      if (serviceType === "DYNAMIC") await expect(draining).rejects.toMatchObject({ code: "TIMEOUT" });
      else await draining;
    }

    const actions: Record<string, (old: Instance, scene: Scene) => unknown> = {
      drains: drain,
      closes: ({ registration }) => registration.close(),
      unregisters: ({ registration }) => registration.unregister(),
      "fails its health check and recovers": async (old, { entry }) => {
        old.isHealthy = false;
        expect(await entry()).toMatchObject({ port: 2 });
        old.isHealthy = true;
      },
      "loses its session": async ({ process }, { world }) => {
        process.pause();
        await world.run("10s");
        process.resume();
      },
    };
    for (const [name, act] of Object.entries(actions)) {
      scenario(`the newer entry is not touched when the older registration ${name}`, async (scene) => {
        const old = await start(scene, 1);
        const next = await start(scene, 2);
        const before = await scene.operator.exists(path);
        await act(old, scene);
        expect(await scene.entry()).toMatchObject({ port: 2 });
        expect(await scene.operator.exists(path)).toEqual(before);
        expect([old.registration.isPresent, next.registration.isPresent]).toEqual([false, true]);
      });
    }

    scenario("an older registration that started unhealthy does not replace the newer entry", async (scene) => {
      const old = await start(scene, 1, false);
      await start(scene, 2);
      old.isHealthy = true;
      expect(await scene.entry()).toMatchObject({ port: 2 });
    });

    scenario("the older registration owns the path only while the newer one is unhealthy", async (scene) => {
      const old = await start(scene, 1);
      const next = await start(scene, 2);
      await drain(old);
      next.isHealthy = false;
      expect(await scene.entry()).toMatchObject({ port: 1, enabled: false });
      next.isHealthy = true;
      expect(await scene.entry()).toMatchObject({ port: 2 });
      expect(old.registration.state).toMatchObject({ kind: "absent", reason: "occupied" });
    });

    scenario("the newer registration owns the path after an operator deletes the entry", async (scene) => {
      await start(scene, 1);
      await start(scene, 2);
      await scene.world.run("1s");
      await scene.operator.delete(path);
      expect(await scene.entry()).toMatchObject({ port: 2 });
    });

    scenario("the newer registration owns the path after both sessions expire", async (scene) => {
      const both = [await start(scene, 1), await start(scene, 2)];
      await scene.world.run("1s");
      for (const { process } of both) process.pause();
      await scene.world.run("10s");
      for (const { process } of both) {
        process.resume();
        await scene.world.run("2s");
      }
      expect(await scene.entry()).toMatchObject({ port: 2 });
    });

    scenario("the newer registration rewrites its entry after a restore that its session survives", async (scene) => {
      await start(scene, 1);
      const { registration } = await start(scene, 2);
      await scene.world.run("1s");
      const backup = scene.zookeeper.snapshot();
      await registration.update({ port: 3 });
      scene.zookeeper.restore(backup);
      await scene.world.run("3s");
      expect(await scene.entry()).toMatchObject({ port: 3 });
    });

    scenario("the newer registration still owns the entry after an operator edits it", async (scene) => {
      await start(scene, 1).then(({ process }) => process.kill());
      const { registration } = await start(scene, 2);
      await scene.operator.set(path, JSON.stringify({ ...(await scene.entry()), enabled: false }));
      await scene.world.run("1s");
      await registration.update({ port: 3 });
      expect(await scene.entry()).toMatchObject({ port: 3 });
      await registration.unregister();
      expect(await scene.entry()).toBeUndefined();
    });

    scenario(
      "the newer registration removes its entry if it is unhealthy when its next session starts",
      async (scene) => {
        await start(scene, 1).then(({ process }) => process.kill());
        const next = await start(scene, 2);
        next.process.pause();
        await scene.world.run("10s");
        next.isHealthy = false;
        next.process.resume();
        expect(await scene.entry()).toBeUndefined();
      },
    );
  },
);

describe.each(["ephemeral", "persistent", "container"] as const)("a %s node", (mode) => {
  scenario("belongs to the later member of a group, even with equal data", async ({ connect: open, operator }) => {
    await using one = await open();
    await using other = await open();
    const old = await new Group(one, "/group").join("one", "same", { mode });
    await using next = await EphemeralNode.keep(other, "/group/one", "same", { mode });
    await old.set("old", { timeoutMs: 1_000 }).catch(() => {});
    await old.close();
    expect(Buffer.from((await operator.get(next.path)).data ?? []).toString()).toBe("same");
    expect(await operator.children(next.path)).toEqual([]);
  });
});

describe.each(["persistent", "container"] as const)("after two restores that repeat zxids, a %s node", (mode) => {
  /** Leaves the keeper with a znode whose `czxid` is lower than that of its earlier znode in the returned backup. */
  async function keepAcrossRestore({ world, zookeeper, connect: open }: Scene) {
    const empty = zookeeper.snapshot();
    for (let elections = 0; elections < 3; elections++) {
      zookeeper.restart(1);
      await world.run("2s");
    }
    let node: EphemeralNode | undefined;
    const process = world.process("old", async () => {
      node = await EphemeralNode.keep(await open(), "/node", "first", { mode });
    });
    await world.run("1s");
    const backup = zookeeper.snapshot();
    zookeeper.restore(empty);
    await world.run("15s");
    await node?.set("second");
    await world.run("1s");
    return { process, node: node as EphemeralNode, backup };
  }

  async function stored({ world, connect: open }: Scene): Promise<string> {
    await world.run("15s");
    await using client = await open();
    return Buffer.from((await client.get("/node")).data ?? []).toString();
  }

  scenario("is rewritten by its keeper", async (scene) => {
    const { node, backup } = await keepAcrossRestore(scene);
    scene.zookeeper.restore(backup);
    expect(await stored(scene)).toBe("second");
    expect(node.isPresent).toBe(true);
  });

  scenario("stays with a later process that took the restored znode over", async (scene) => {
    const { process, node, backup } = await keepAcrossRestore(scene);
    process.pause();
    scene.zookeeper.restore(backup);
    await using client = await scene.connect();
    await using next = await EphemeralNode.keep(client, "/node", "later", { mode, timeoutMs: 30_000 });
    process.resume();
    expect(await stored(scene)).toBe("later");
    expect([node.isPresent, next.isPresent]).toEqual([false, true]);
  });
});

scenario(
  "a replacement ephemeral node has a different version from its predecessor",
  async ({ connect: open, operator }) => {
    await using client = await open();
    const { stat } = await operator.create("/node", null, { mode: "ephemeral" });
    await using node = await EphemeralNode.keep(client, "/node");
    await expect(operator.delete(node.path, { version: stat.version })).rejects.toMatchObject({ code: "BAD_VERSION" });
  },
);
