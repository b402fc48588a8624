import { type Client, connect, type Logger } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { EphemeralNode } from "@quorate/liveness";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";

const instance = { name: "orders", address: "10.0.0.1", port: 80 };

function recordingLogger(): Logger & { readonly warnings: string[]; readonly errors: string[] } {
  const [warnings, errors]: [string[], string[]] = [[], []];
  const ignore = (): void => {};
  return {
    warnings,
    errors,
    debug: ignore,
    info: ignore,
    warn: (text) => void warnings.push(text),
    error: (text) => void errors.push(text),
  };
}

describe.each(["3.9.4", "3.5.10"])("after a restore on %s", (version) => {
  test("a session deletes the znodes that it has released since the backup, and keeps those that it holds", () =>
    simulate({ runs: 3, seed: 1 }, async (world) => {
      const ensemble = world.ensemble({ version });
      const logger = recordingLogger();
      const client = await connect(`${ensemble.connectString}/app`, { sessionTimeoutMs: 30_000, logger });
      const [released, held] = [
        await new Mutex(client, "/released").acquire(),
        await new Mutex(client, "/held").acquire(),
      ];
      const terms = new LeaderLatch(client, "/leader").terms();
      await terms.next();
      const registry = new ServiceRegistry(client);
      const closed = await registry.register({ ...instance, id: "closed" });
      await registry.register({ ...instance, id: "open" });
      await client.create("/plain", null, { mode: "ephemeral" });
      await world.run("1s");
      const backup = ensemble.snapshot();
      await Promise.all([released.release(), terms.return?.(), closed.close()]);

      ensemble.restore(backup);
      await world.run("25s");
      held.assertHeld();
      expect(await ephemeralsOf(client, ["/released", "/leader", "/held", "/services/orders"])).toEqual([0, 0, 1, 1]);
      expect(await client.exists("/plain")).toBeDefined();
      expect(logger.warnings.filter((text) => text.includes("restore"))).toHaveLength(3);
    }));

  test("a session does not delete another session's znode at a path that it has released", () =>
    simulate({ seed: 1 }, async (world) => {
      const ensemble = world.ensemble({ version });
      const open = (): Promise<Client> => connect(ensemble.connectString, { sessionTimeoutMs: 30_000 });
      const [first, second] = [await open(), await open()];
      await first.create("/owner", null, { mode: "ephemeral" });
      await first.delete("/owner");
      await second.create("/owner", null, { mode: "ephemeral" });
      await world.run("1s");
      ensemble.restore(ensemble.snapshot());
      await world.run("25s");
      expect((await first.exists("/owner"))?.ephemeralOwner).toBe(second.session.id);
    }));
});

async function ephemeralsOf(client: Client, directories: readonly string[]): Promise<number[]> {
  return Promise.all(directories.map(async (path) => (await client.exists(path))?.numChildren ?? 0));
}

describe("the delete of a persistent entry", () => {
  const entries = {
    STATIC: async (client: Client) => {
      const registration = await new ServiceRegistry(client).register({ ...instance, id: "a", serviceType: "STATIC" });
      return () => registration.close();
    },
    PERMANENT: async (client: Client) => {
      const registration = await new ServiceRegistry(client).register({
        ...instance,
        id: "a",
        serviceType: "PERMANENT",
      });
      return () => registration.unregister();
    },
    EphemeralNode: async (client: Client) => {
      const node = await EphemeralNode.keep(client, "/services/orders/a", "data", { mode: "persistent" });
      return () => node.close();
    },
  };

  test.each(
    Object.entries(entries).flatMap(([name, create]) => [
      [name, "before", create] as const,
      [name, "after", create] as const,
    ]),
  )("continues in the next session if %s is closed %s its session ends", (_, moment, create) =>
    simulate({ seed: 1 }, async (world) => {
      const ensemble = world.ensemble({ members: 1 });
      const logger = recordingLogger();
      const client = await connect(ensemble.connectString, { logger });
      const remove = await create(client);
      ensemble.kill(1);
      await world.run(moment === "before" ? "1s" : "1m");
      await remove();
      expect(logger.warnings).toContain(
        "/services/orders/a is not deleted yet; the client deletes it when it reconnects",
      );
      await world.run("1m");
      ensemble.start(1);
      await world.run("30s");
      expect([await client.exists("/services/orders/a"), logger.errors]).toEqual([undefined, []]);
    }),
  );

  test("is logged as an error if the client is closed first", () =>
    simulate({ seed: 1 }, async (world) => {
      const ensemble = world.ensemble({ members: 1 });
      const logger = recordingLogger();
      const client = await connect(ensemble.connectString, { logger });
      const remove = await entries.EphemeralNode(client);
      ensemble.kill(1);
      await remove();
      await client.close();
      expect(logger.errors).toEqual(["failed to delete /services/orders/a: the client was closed (CLOSED)"]);
    }));
});
