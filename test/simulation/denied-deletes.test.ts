import { type Client, type ConnectOptions, connect, digestAcl, Permission, wireDriver } from "@quorate/core";
import { joinPath } from "@quorate/core/internal";
import { deleteOwnNode, ignoreNoNode } from "@quorate/core/recipe";
import { Group } from "@quorate/liveness";
import { Mutex, Semaphore } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import { type LeaseRecipe, leaseRecipes } from "./support/lease-recipes.ts";
import { withholdingTransport } from "./support/withholding-transport.ts";

interface Scene {
  readonly world: World;
  /** Loses the service's next request of this kind. */
  readonly withhold: ReturnType<typeof withholdingTransport>["withhold"];
  readonly service: Client;
  readonly operator: Client;
  /** Starts `action` while the service lacks permissions on all znodes, and corrects the ACLs after `duration`. */
  readonly deny: (action: () => unknown, duration?: "1s" | "100s") => Promise<void>;
}

/** @param isEphemeralCorrected whether the operator also corrects the ACLs of the service's ephemeral znodes */
function play(denied: number, scenario: (scene: Scene) => Promise<void>, isEphemeralCorrected = true): Promise<void> {
  return simulate({ runs: 1 }, async (world) => {
    const { connectString } = world.ensemble();
    const { transport, withhold } = withholdingTransport();
    const aclWith = (perms: number) => [digestAcl("operator", "pw", Permission.all), digestAcl("service", "pw", perms)];
    const open = (username: string, options?: ConnectOptions): Promise<Client> =>
      connect(connectString, {
        auth: { scheme: "digest", username, password: "pw" },
        acl: aclWith(Permission.all),
        ...options,
      });
    await using operator = await open("operator");
    await using service = await open("service", { driver: wireDriver({ transport }) });
    async function grant(perms: number, path = "/"): Promise<void> {
      if (!isEphemeralCorrected && perms === Permission.all && (await operator.exists(path))?.ephemeralOwner) return;
      await ignoreNoNode(operator.setAcl(path, aclWith(perms)));
      const names = ((await ignoreNoNode(operator.children(path))) ?? []).filter((name) => name !== "zookeeper");
      await Promise.all(names.map((name) => grant(perms, joinPath(path, name))));
    }
    const deny: Scene["deny"] = async (action, duration = "1s") => {
      await grant(Permission.all & ~denied);
      void Promise.allSettled([action()]);
      await world.run(duration);
      await grant(Permission.all);
    };
    const { session } = service;
    await scenario({ world, withhold, service, operator, deny });
    expect(session.signal.aborted).toBe(false);
  });
}

const recipes: readonly LeaseRecipe[] = [
  ...leaseRecipes,
  { name: "Mutex with lockDelayMs", create: (client) => new Mutex(client, "/recipe", { lockDelayMs: 200 }) },
];
const instance = { name: "orders", id: "a", address: "127.0.0.1", port: 80 };

function startsNextHolder({ create }: LeaseRecipe): (scene: Scene) => Promise<void> {
  return async ({ world, service, operator, deny }) => {
    const options = { onSuspended: "hold-until-deadline" } as const;
    const finish = await new Promise<() => void>((started) => {
      void Promise.allSettled([create(service, options).run(() => new Promise((done) => started(done)))]);
    });
    await deny(() => Promise.all([service.drain(), Promise.resolve().then(finish)]));
    let hasRun = false;
    const next = create(operator, options).run(() => new Promise(() => void (hasRun = true)));
    void Promise.allSettled([next]);
    await world.run("1m");
    expect(hasRun).toBe(true);
    expect(await service.ephemerals()).toEqual([]);
  };
}

describe("if the service still cannot read its own znode", () => {
  // A queue identifies its claim by the claim's data.
  test.each(recipes.filter(({ name }) => name !== "Queue"))(
    "the next holder of $name starts within a minute",
    (recipe) => play(Permission.all, startsNextHolder(recipe), false),
  );

  test("the retried delete removes a znode whose create has lost its response", () =>
    play(
      Permission.all,
      async ({ world, withhold, service, deny }) => {
        void withhold("create2").then((apply) => apply());
        const creating = service.create("/claim", null, { mode: "ephemeral" });
        await expect(creating).rejects.toMatchObject({ outcome: "unknown" });
        await world.run("1s");
        await deny(() => deleteOwnNode(service.session, "/claim"));
        expect(await service.ephemerals()).toEqual(["/claim"]);
        await world.run("1m");
        expect(await service.ephemerals()).toEqual([]);
      },
      false,
    ));

  test("the retried delete spares the service's newer znode at the same path", () =>
    play(Permission.all, async ({ world, service, operator, deny }) => {
      await service.create("/claim", null, { mode: "ephemeral" });
      await deny(() => deleteOwnNode(service.session, "/claim"));
      await operator.delete("/claim");
      await service.create("/claim", null, { mode: "ephemeral", acl: [digestAcl("operator", "pw", Permission.all)] });
      await world.run("2m");
      expect(await operator.exists("/claim")).toBeDefined();
    }));
});

describe.each([
  ["the delete permission", Permission.delete],
  ["all permissions", Permission.all],
])("after a service has lacked %s", (_lacked, denied) => {
  test.each(recipes)("the next holder of $name starts within a minute", (recipe) =>
    play(denied, startsNextHolder(recipe)),
  );

  test("a thousand denied releases all complete within a minute, also after a long denial", () =>
    play(denied, async ({ world, service, deny }) => {
      const acquiring = Array.from({ length: 1_000 }, (_, key) => new Mutex(service, `/locks/${key}`).acquire());
      const leases = await Promise.all(acquiring);
      await deny(() => Promise.all(leases.map((lease) => lease.release())), "100s");
      await world.run("1m");
      expect(await service.ephemerals()).toEqual([]);
    }));

  test.each(["DYNAMIC", "STATIC"] as const)("a closed %s registration is removed within a minute", (serviceType) =>
    play(denied, async ({ world, service, operator, deny }) => {
      const registration = await new ServiceRegistry(service).register({ ...instance, serviceType });
      await deny(() => registration.close());
      expect(await operator.exists("/services/orders/a")).toBeDefined();
      await world.run("1m");
      expect(await operator.exists("/services/orders/a")).toBeUndefined();
    }),
  );

  describe.each(["service", "operator"] as const)("the retried delete spares the %s's newer", (owner) => {
    test.each<[string, (client: Client) => Promise<{ close(): Promise<unknown> }>]>([
      ["member", (client) => new Group(client, "/services/orders").join("a")],
      ["STATIC entry", (client) => new ServiceRegistry(client).register({ ...instance, serviceType: "STATIC" })],
    ])("%s with the same id", (_name, add) =>
      play(denied, async ({ world, deny, ...clients }) => {
        const first = await add(clients.service);
        await deny(() => first.close());
        await add(clients[owner]);
        const { czxid } = (await clients[owner].get("/services/orders/a")).stat;
        await world.run("2m");
        expect(await clients.operator.exists("/services/orders/a")).toMatchObject({ czxid });
      }),
    );

    test("znode at the path of deleteOwnNode()", () =>
      play(denied, async ({ world, deny, ...clients }) => {
        await clients.service.create("/claim", null, { mode: "ephemeral" });
        await deny(() => deleteOwnNode(clients.service.session, "/claim"));
        await clients.operator.delete("/claim");
        await clients[owner].create("/claim", null, { mode: "ephemeral" });
        await world.run("2m");
        expect(await clients.operator.exists("/claim")).toBeDefined();
      }));
  });
});

test("a semaphore's waiter takes a permit whose release it was not allowed to see", () =>
  play(Permission.read, async ({ world, service, operator, deny }) => {
    // The servers would delete an empty container, and that event would wake the waiter.
    await operator.create("/permits/leases", null, { parents: true });
    const held = await new Semaphore(operator, "/permits", { limit: 1 }).acquire();
    const waiting = new Semaphore(service, "/permits", { limit: 1 }).run(() => "ran", { timeoutMs: 600_000 });
    await world.run("2s");
    await deny(() => held.release());
    expect(await Promise.race([waiting, world.run("1m")])).toBe("ran");
  }));

test("the retried delete spares a member that the same client adopts at that moment", async () => {
  for (let offsetMs = -20; offsetMs <= 4; offsetMs++) {
    await play(Permission.delete, async ({ world, service, operator, deny }) => {
      const group = new Group(service, "/group");
      const first = await group.join("a");
      let retryAt = 0;
      await deny(() => first.close().then(() => (retryAt = performance.now() + 30_000)));
      await world.run(retryAt + offsetMs / 2 - performance.now());
      const member = await group.join("a");
      const { state } = member;
      await world.run("1m");
      expect(member.state).toBe(state);
      expect(await operator.children("/group")).toEqual(["a"]);
    });
  }
});
