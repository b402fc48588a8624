import { type Client, connect, Permission } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { simulate, type World } from "@quorate/testing/simulation";
import { expect, test, vi } from "vitest";

const dubboClass = "org.apache.dubbo.registry.zookeeper.ZookeeperInstance";
const directory = "/services/orders";
const own = { name: "orders", id: "own", address: "10.0.0.2", port: 80 };
const ownPath = `${directory}/own`;
const javaPath = `${directory}/10.0.0.1:20880`;
const javaEntry = JSON.stringify({ name: "orders", id: "10.0.0.1:20880", payload: { "@class": dubboClass } });

interface Stage {
  readonly world: World;
  readonly client: Client;
  readonly java: Client;
  readonly registry: ServiceRegistry;
  readonly warnings: readonly string[];
  /** Whether Dubbo can read the entry, and the number of writes since its creation. */
  readonly stored: () => Promise<{ isReadable: boolean; version: number }>;
}

function staged(play: (stage: Stage) => Promise<void>): Promise<void> {
  return simulate({ seed: 1 }, async (world) => {
    const ensemble = world.ensemble({ members: 1 });
    const warnings: string[] = [];
    const logger = { debug() {}, info() {}, warn: (message: string) => void warnings.push(message), error() {} };
    await using java = await connect(ensemble.connectString);
    await using client = await connect(ensemble.connectString, { logger });
    await java.create(directory, null, { parents: true });
    const stored: Stage["stored"] = async () => {
      const { data, stat } = await java.get(ownPath);
      return { isReadable: Buffer.from(data ?? []).includes(dubboClass), version: stat.version };
    };
    await play({ world, client, java, registry: new ServiceRegistry(client), warnings, stored });
  });
}

test("a deleted entry is created again in Dubbo's format if Dubbo has joined", () =>
  staged(async ({ world, java, registry, stored }) => {
    await registry.register(own);
    await java.create(javaPath, javaEntry);
    await java.delete(ownPath);
    await world.run("10s");
    expect(await stored()).toEqual({ isReadable: true, version: 0 });
  }));

test("an entry is created in Dubbo's format if Dubbo joined before the first health check passed", () =>
  staged(async ({ world, java, registry, stored }) => {
    let isHealthy = false;
    await registry.register({ ...own, healthCheck: () => isHealthy });
    await java.create(javaPath, javaEntry);
    isHealthy = true;
    await world.run("10s");
    expect(await stored()).toEqual({ isReadable: true, version: 0 });
  }));

test.each(["DYNAMIC", "PERMANENT"] as const)("a live %s entry is rewritten once after Dubbo joins", (serviceType) =>
  staged(async ({ world, java, registry, warnings, stored }) => {
    await registry.register({ ...own, serviceType });
    await world.run("100s");
    expect(await stored()).toEqual({ isReadable: false, version: 0 });
    await java.create(javaPath, javaEntry);
    await world.run("31s");
    expect(await stored()).toEqual({ isReadable: true, version: 1 });
    await java.delete(javaPath);
    await java.delete(ownPath);
    await world.run("100s");
    expect(await stored()).toEqual({ isReadable: true, version: 0 });
    expect(warnings).toEqual([expect.stringContaining("a Dubbo application has joined")]);
  }),
);

test("a registration lists a large directory only after a change, at a limited rate, and until it is closed", () =>
  staged(async ({ world, client, java, registry }) => {
    await Promise.all(Array.from({ length: 400 }, (_, index) => java.create(`${directory}/${index}`)));
    const [listings, checks] = [vi.spyOn(client.session, "children"), vi.spyOn(client.session, "exists")];
    const registration = await registry.register(own);
    await world.run("90s");
    expect(listings).toHaveBeenCalledTimes(1);
    // The second listing follows the registration's own entry.
    await world.run("300s");
    expect(listings).toHaveBeenCalledTimes(2);
    await registration.close();
    checks.mockClear();
    await world.run("100s");
    expect(checks).not.toHaveBeenCalled();
  }));

test("a registration warns only once that it cannot read its directory", () =>
  staged(async ({ world, java, registry, warnings }) => {
    await java.create(`${directory}/other`);
    await java.setAcl(directory, [{ perms: Permission.create, id: { scheme: "world", id: "anyone" } }]);
    await registry.register(own);
    await world.run("100s");
    expect(warnings).toEqual([expect.stringContaining("cannot check")]);
  }));
