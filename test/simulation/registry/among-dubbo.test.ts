import { type Client, connect, Permission, TimeoutError } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, test, vi } from "vitest";
import { testLogger } from "../../support/logger.ts";

const dubboClass = "org.apache.dubbo.registry.zookeeper.ZookeeperInstance";
const directory = "/services/orders";
const own = { name: "orders", id: "own", address: "10.0.0.2", port: 80 };
const ownPath = `${directory}/own`;
const javaPath = `${directory}/10.0.0.1:20880`;
const javaEntry = JSON.stringify({ name: "orders", id: "10.0.0.1:20880", payload: { "@class": dubboClass } });
const allowing = (perms: number) => [{ perms, id: { scheme: "world", id: "anyone" } }];

interface Stage {
  readonly world: World;
  readonly ensemble: ReturnType<World["ensemble"]>;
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
    const logger = testLogger({ warn: (message: string) => void warnings.push(message) });
    await using java = await connect(ensemble.connectString);
    await using client = await connect(ensemble.connectString, { logger });
    await java.create(directory, null, { parents: true });
    const stored: Stage["stored"] = async () => {
      const { data, stat } = await java.get(ownPath);
      return { isReadable: Buffer.from(data ?? []).includes(dubboClass), version: stat.version };
    };
    await play({ world, ensemble, client, java, registry: new ServiceRegistry(client), warnings, stored });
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
    await java.setAcl(directory, allowing(Permission.create | Permission.delete));
    await registry.register(own);
    await java.delete(ownPath);
    await world.run("100s");
    expect(warnings).toEqual([expect.stringContaining("cannot check")]);
  }));

describe("the check for Dubbo", () => {
  const amongDubbo = { code: "INVALID_ARGUMENT", path: ownPath };

  test.for([
    ["java:20880", "node:8080"],
    ["java:50051", "node:8080"],
    ["java:9090", "node:8080:blue"],
    ["java", "node:8080"],
  ] as const)("samples at most ten entries, and finds %s among entries like %s", ([name, other]) =>
    staged(async ({ client, java, registry }) => {
      const others = Array.from({ length: 30 }, (_, index) => `${index}-${other}`);
      await Promise.all(others.map((each) => java.create(`${directory}/${each}`)));
      await java.create(`${directory}/${name}`, javaEntry);
      // A server lists children in any order.
      vi.spyOn(client.session, "children").mockResolvedValueOnce([...others, name] as never);
      const reads = vi.spyOn(client.session, "get");
      await expect(registry.register(own)).rejects.toMatchObject(amongDubbo);
      expect(reads.mock.calls.length).toBeLessThanOrEqual(10);
    }),
  );

  test.for([
    ["deleted", true],
    ["unreadable", true],
    ["unreadable", false],
  ] as const)("skips an entry that is %s after the listing (Dubbo has joined: %s)", ([change, hasJoined]) =>
    staged(async ({ client, java, registry, warnings }) => {
      const other = `${directory}/other`;
      await java.create(other);
      if (hasJoined) await java.create(javaPath, javaEntry);
      vi.spyOn(client.session, "children").mockImplementationOnce((async () => {
        const names = await java.children(directory);
        await (change === "deleted" ? java.delete(other) : java.setAcl(other, allowing(Permission.write)));
        return names;
      }) as never);
      const outcome = await registry.register(own).then(
        ({ state }) => state,
        (error: unknown) => error,
      );
      expect(outcome).toMatchObject(hasJoined ? amongDubbo : { kind: "present" });
      expect(warnings).toEqual([]);
    }),
  );

  test("does not list a directory of more than 10,000 entries", () =>
    staged(async ({ client, java, registry }) => {
      const { stat } = await java.get(directory);
      vi.spyOn(client.session, "exists").mockResolvedValueOnce({ ...stat, numChildren: 10_001 } as never);
      const listings = vi.spyOn(client.session, "children");
      await registry.register(own);
      expect(listings).not.toHaveBeenCalled();
    }));

  test("is retried before the first create if a read times out", () =>
    staged(async ({ client, java, registry, stored }) => {
      await java.create(javaPath, javaEntry);
      vi.spyOn(client.session, "get").mockRejectedValueOnce(new TimeoutError("get timed out"));
      await registry.register(own);
      expect(await stored()).toEqual({ isReadable: true, version: 0 });
    }));

  test("lists only a changed directory while the server rejects the create", () =>
    staged(async ({ world, client, java, registry, stored }) => {
      await java.create(`${directory}/other`);
      await registry.register(own);
      await java.setAcl(directory, allowing(Permission.all & ~Permission.create));
      await java.delete(ownPath);
      await world.run("5s");
      const listings = vi.spyOn(client.session, "children");
      await world.run("5s");
      expect(listings).not.toHaveBeenCalled();
      await Promise.all([java.setAcl(directory, allowing(Permission.all)), java.create(javaPath, javaEntry)]);
      await world.run("5s");
      expect(await stored()).toEqual({ isReadable: true, version: 0 });
    }));

  test("stops polling if the registration is closed during a poll", () =>
    staged(async ({ world, client, java, registry, warnings }) => {
      await java.create(`${directory}/other`);
      const registration = await registry.register(own);
      await world.run("5s");
      vi.spyOn(client.session, "exists").mockImplementationOnce((async () => {
        await registration.close();
        return java.exists(directory);
      }) as never);
      await world.run("30s");
      expect(registration.state.kind).toBe("closed");
      await java.create(javaPath, javaEntry);
      await world.run("60s");
      expect(warnings).toEqual([]);
    }));

  test("leaves the entry unchanged during an outage, and polls again afterwards", () =>
    staged(async ({ world, ensemble, java, registry, stored }) => {
      await registry.register(own);
      await world.run("29s");
      ensemble.stop(1);
      await world.run("2s");
      ensemble.start(1);
      await world.run("10s");
      expect(await stored()).toEqual({ isReadable: false, version: 0 });
      await java.create(javaPath, javaEntry);
      await world.run("31s");
      expect(await stored()).toEqual({ isReadable: true, version: 1 });
    }));
});
