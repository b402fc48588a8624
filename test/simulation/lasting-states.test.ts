/** The requests, bytes and warnings of objects that stay replaced or rejected. */
import { type Acl, type Client, connect, openAcl, Permission } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { EphemeralNode, Group } from "@quorate/liveness";
import { ServiceRegistry } from "@quorate/registry";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import { testLogger } from "../support/logger.ts";
import { TrafficMeter } from "../support/network/traffic-meter.ts";

const directory = "/services/orders";
const path = `${directory}/a`;
const instance = { name: "orders", id: "a", address: "10.0.0.1", port: 80 };
const without = (perms: number): Acl[] => openAcl.map((entry) => ({ ...entry, perms: Permission.all & ~perms }));

interface Scene {
  readonly world: World;
  readonly admin: Client;
  readonly client: Client;
  readonly meter: TrafficMeter;
  /** The error codes of the client's warnings. */
  readonly warnings: unknown[];
}

function play(entries: number, scenario: (scene: Scene) => Promise<void>, version = "3.9.6"): Promise<void> {
  return simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble({ members: 1, enforceQuota: true, version });
    const [admin, meter] = [await connect(connectString, { logger: false }), new TrafficMeter()];
    const warnings: unknown[] = [];
    const warn = (_: string, details?: object): void =>
      void warnings.push((details as { error?: { code?: string } } | undefined)?.error?.code);
    const client = await meter.connect(connectString, { logger: testLogger({ warn, error: warn }) });
    await admin.create(directory, null, { parents: true });
    await Promise.all(Array.from({ length: entries }, (_, index) => admin.create(`${directory}/entry-${index}`, "{}")));
    await scenario({ world, admin, client, meter, warnings });
  });
}

/** Sets a hard quota of znodes for all services. */
async function limitTo(admin: Client, count: number): Promise<void> {
  const [quota, limits] = ["/zookeeper/quota/services", `count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=${count}`];
  if ((await admin.exists(quota)) !== undefined) return void (await admin.set(`${quota}/zookeeper_limits`, limits));
  await admin.create(`${quota}/zookeeper_limits`, limits, { parents: true });
  await admin.create(`${quota}/zookeeper_stats`, "count=2,bytes=0");
}

describe.for<[string, (client: Client) => Promise<{ readonly isPresent: boolean }>]>([
  ["member", (client) => new Group(client, directory).join("a")],
  ["persistent node", (client) => EphemeralNode.keep(client, path, null, { mode: "persistent" })],
  ["registration", (client) => new ServiceRegistry(client).register(instance)],
])("a %s", ([, keep]) => {
  async function replaced({ world, admin, client }: Scene): Promise<{ readonly isPresent: boolean }> {
    const kept = await keep(client);
    const mode = (await admin.exists(path))?.ephemeralOwner === 0n ? "persistent" : "ephemeral";
    await admin.transaction().delete(path).create(path, "{}", { mode }).commit();
    await world.run("1s");
    expect(kept.isPresent).toBe(false);
    return kept;
  }

  test.for([10, 1_000])("that is replaced among %i sends nothing at an unrelated join, and returns", (entries) =>
    play(entries, async (scene) => {
      const { world, admin, meter } = scene;
      const kept = await replaced(scene);
      const join = () => admin.create(`${directory}/other`).then(() => world.run("1s"));
      expect((await meter.measure(join)).requests).toBe(0);
      await admin.delete(path);
      await world.run("1s");
      expect(kept.isPresent).toBe(true);
    }),
  );

  test.for(["3.8.0+CVE-2024-23944", "3.9.6"])("returns on %s if its occupant became unreadable", (version) =>
    play(
      0,
      async (scene) => {
        const kept = await replaced(scene);
        await scene.admin.setAcl(path, without(Permission.read));
        await scene.admin.delete(path);
        await scene.world.run("35s");
        expect(kept.isPresent).toBe(true);
      },
      version,
    ),
  );

  test.for([10, 1_000])("that is denied among %i reads little, warns once a minute, and returns", (entries) =>
    play(entries, async ({ world, admin, client, meter, warnings }) => {
      const kept = await keep(client);
      await admin.setAcl(directory, without(Permission.create));
      await admin.delete(path);
      await world.run("70s");
      const { bytes } = await meter.measure(() => world.run("60s"));
      expect(bytes).toBeLessThan(100_000);
      expect(warnings).toEqual(["NO_AUTH", "NO_AUTH", "NO_AUTH"]);
      await admin.setAcl(directory, openAcl);
      await world.run("600ms");
      expect(kept.isPresent).toBe(true);
    }),
  );

  test("warns immediately of a new cause, and of the same cause after a recovery", () =>
    play(0, async ({ world, admin, client, warnings }) => {
      await keep(client);
      const deny = async (): Promise<void> => {
        await admin.setAcl(directory, without(Permission.create));
        await admin.delete(path);
        await world.run("2s");
      };
      await deny();
      await limitTo(admin, 1);
      await admin.setAcl(directory, openAcl);
      await world.run("2s");
      await limitTo(admin, 100);
      await world.run("2s");
      await deny();
      expect(warnings).toEqual(["NO_AUTH", "QUOTA_EXCEEDED", "NO_AUTH"]);
    }));
});

test("a replaced persistent node downloads no write of a successor that has a child", () =>
  play(0, async ({ world, admin, client, meter }) => {
    await EphemeralNode.keep(client, path, null, { mode: "persistent" });
    await world.run("1s");
    const successor = await EphemeralNode.keep(admin, path, null, { mode: "persistent" });
    await admin.create(`${path}/child`);
    await world.run("1s");
    const write = () => successor.set("x".repeat(100_000)).then(() => world.run("1s"));
    expect((await meter.measure(write)).bytes).toBeLessThan(2_000);
  }));

test("a candidate that a quota rejects warns once a minute, and leads when the quota is raised", () =>
  play(0, async ({ world, admin, client, warnings }) => {
    await limitTo(admin, 1);
    const latch = new LeaderLatch(client, directory);
    void Promise.allSettled([latch.run((term) => term.ended)]);
    await world.run("90s");
    expect(warnings).toEqual(["QUOTA_EXCEEDED", "QUOTA_EXCEEDED"]);
    await limitTo(admin, 100);
    await world.run("600ms");
    expect(latch.isLeader).toBe(true);
  }));
