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
  readonly client: Client;
  readonly java: Client;
  readonly registry: ServiceRegistry;
  readonly warnings: readonly string[];
}

function staged(play: (stage: Stage) => Promise<void>): Promise<void> {
  return simulate({ seed: 1 }, async (world) => {
    const ensemble = world.ensemble({ members: 1 });
    const warnings: string[] = [];
    const logger = testLogger({ warn: (message: string) => void warnings.push(message) });
    await using java = await connect(ensemble.connectString);
    await using client = await connect(ensemble.connectString, { logger });
    await java.create(directory, null, { parents: true });
    await play({ world, client, java, registry: new ServiceRegistry(client), warnings });
  });
}

/** Returns a function that counts the reads of the client's session from now on. */
function countReads({ session }: Client): () => number {
  const spies = [vi.spyOn(session, "exists"), vi.spyOn(session, "children"), vi.spyOn(session, "get")];
  return () => spies.reduce((sum, { mock }) => sum + mock.calls.length, 0);
}

test.each(["DYNAMIC", "PERMANENT"] as const)("a %s registration sends no request while Dubbo joins", (serviceType) =>
  staged(async ({ world, client, java, registry, warnings }) => {
    await registry.register({ ...own, serviceType });
    await world.run("1s");
    const reads = countReads(client);
    await world.run("300s");
    await java.create(javaPath, javaEntry);
    await world.run("300s");
    expect(reads()).toBe(0);
    expect(await java.exists(ownPath)).toMatchObject({ version: 0 });
    expect(warnings).toEqual([]);
  }),
);

test("a registration creates its deleted entry again unchanged, without listing the directory", () =>
  staged(async ({ world, client, java, registry }) => {
    await registry.register(own);
    const { data } = await java.get(ownPath);
    const listings = vi.spyOn(client.session, "children");
    await java.create(javaPath, javaEntry);
    await java.delete(ownPath);
    await world.run("10s");
    expect((await java.get(ownPath)).data).toEqual(data);
    expect(listings).not.toHaveBeenCalled();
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

  test("is retried if a read times out", () =>
    staged(async ({ client, java, registry }) => {
      await java.create(javaPath, javaEntry);
      vi.spyOn(client.session, "get").mockRejectedValueOnce(new TimeoutError("get timed out"));
      await expect(registry.register(own)).rejects.toMatchObject(amongDubbo);
    }));

  test("ends at the timeoutMs of register() if every read times out", () =>
    staged(async ({ client, java, registry }) => {
      await java.create(javaPath, javaEntry);
      vi.spyOn(client.session, "get").mockRejectedValue(new TimeoutError("get timed out"));
      await expect(registry.register({ ...own, timeoutMs: 5_000 })).rejects.toMatchObject({ code: "TIMEOUT" });
      expect(await java.exists(ownPath)).toBeUndefined();
    }));
});
