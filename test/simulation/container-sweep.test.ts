import { type Client, connect, type Driver, openAcl, Permission, wireDriver } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import type { Operation } from "@quorate/protocol";
import { Barrier } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { sleep } from "../support/sleep.ts";

const many = 200;
const ignore = (): void => {};

interface Scene {
  readonly client: Client;
  /** Another process. */
  readonly other: Client;
  /** The requests of `client`. */
  readonly requests: Operation[];
  /** Runs before each request of `client` is sent, and may delay it. */
  intercept: (operation: Operation) => Promise<unknown> | undefined;
}

/** The servers first check for empty containers after a minute, which none of these tests reaches. */
async function inScene(
  run: (scene: Scene) => Promise<void>,
  { chroot = "", hasTransactions = true } = {},
): Promise<void> {
  await simulate({ runs: 1 }, async (world) => {
    const { connectString } = world.ensemble();
    const wire = wireDriver();
    const requests: Operation[] = [];
    const driver: Driver = {
      name: wire.name,
      capabilities: new Set(
        [...wire.capabilities].filter((name) => hasTransactions || (name !== "transactions" && name !== "multi-read")),
      ),
      open(...args) {
        const session = wire.open(...args);
        const send = session.request.bind(session);
        session.request = (operation) => {
          requests.push(operation as Operation);
          return scene.intercept(operation as Operation)?.then(() => send(operation)) ?? send(operation);
        };
        return session;
      },
    };
    const scene: Scene = {
      requests,
      intercept: () => undefined,
      client: await connect(connectString + chroot, { driver, logger: false }),
      other: await connect(connectString, { logger: false }),
    };
    await run(scene);
  });
}

function forKeys<T>(count: number, use: (path: string) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, key) => use(`/locks/${key}`)));
}

function lockKeys(client: Client, count = many): Promise<unknown> {
  return forKeys(count, (path) => new Mutex(client, path).run(ignore));
}

async function remaining(client: Client, path = "/locks"): Promise<string[]> {
  await client.sync("/", { quorum: true });
  return (await client.exists(path)) === undefined ? [] : (await client.children(path)).sort();
}

/** Runs `happen` between the sweep's first check and its delete. */
function beforeSweep(scene: Scene, happen: () => Promise<unknown>): void {
  scene.intercept = ({ op }) => {
    if (op !== "multi") return undefined;
    scene.intercept = () => undefined;
    return happen();
  };
}

test.for<[string, (client: Client, path: string) => Promise<unknown>]>([
  ["mutexes", (client, path) => new Mutex(client, path).run(ignore)],
  ["nested mutexes", (client, path) => new Mutex(client, `${path}/orders/1/items/2`).run(ignore)],
  [
    "read-write locks",
    (client, path) => Promise.all([1, 2].map(() => new ReadWriteLock(client, path).read.run(ignore))),
  ],
  ["semaphores", (client, path) => new Semaphore(client, path, { limit: 2 }).run(ignore)],
  ["latches", (client, path) => new LeaderLatch(client, path).run(ignore)],
  [
    "barriers",
    async (client, path) => {
      const barrier = new Barrier(client, `${path}/gate`);
      await barrier.set();
      await barrier.remove();
    },
  ],
])("a client deletes the directories of many %s within 10 s of their last use", ([, use]) =>
  inScene(async ({ client, other }) => {
    await forKeys(many, (path) => use(client, path));
    await sleep(10_000);
    expect(await remaining(other, "/")).toEqual(["zookeeper"]);
  }),
);

test("the sweep batches its requests, and sends none once the directories are gone", () =>
  inScene(async ({ client, other, requests }) => {
    await lockKeys(client, 512);
    requests.length = 0;
    await sleep(10_000);
    expect(await remaining(other)).toEqual([]);
    expect(requests.splice(0).length).toBeLessThan(40);
    await sleep(20_000);
    expect(requests).toEqual([]);
  }));

test("the sweep works on a driver without transactions", () =>
  inScene(
    async ({ client, other }) => {
      await lockKeys(client);
      await sleep(10_000);
      expect(await remaining(other)).toEqual([]);
    },
    { hasTransactions: false },
  ));

test("a client with a few locks sends no request for their directories, also on close()", () =>
  inScene(async ({ client, other, requests }) => {
    await lockKeys(client, 100);
    requests.length = 0;
    await sleep(20_000);
    await client.close();
    expect(requests).toEqual([]);
    expect(await remaining(other)).toHaveLength(100);
  }));

test("a client does not poll the directories of the locks that it holds", () =>
  inScene(async ({ client, other, requests }) => {
    const leases = await forKeys(many, (path) => new Mutex(client, path).acquire());
    await sleep(1_000);
    requests.length = 0;
    await sleep(20_000);
    expect(requests).toEqual([]);
    await Promise.all(leases.map((lease) => lease.release()));
    await sleep(10_000);
    expect(await remaining(other)).toEqual([]);
  }));

test("a busy key keeps its directory, and a swept key gets a higher fencing token", () =>
  inScene(async ({ client, other }) => {
    const tokenOf = (path: string): Promise<bigint> => new Mutex(client, path).run((lease) => lease.fencingToken);
    const [token = 0n] = await forKeys(many, tokenOf);
    const before = await client.exists("/locks/1");
    for (let second = 0; second < 10; second++) await Promise.all([tokenOf("/locks/1"), sleep(1_000)]);
    expect(await remaining(other)).toEqual(["1"]);
    expect((await client.exists("/locks/1"))?.czxid).toBe(before?.czxid);
    expect(await tokenOf("/locks/0")).toBeGreaterThan(token);
  }));

test("the sweep keeps a directory that another client has created, replaced, modified or used", () =>
  inScene(async ({ client, other }) => {
    await other.create("/locks/0", null, { parents: true });
    await other.create("/locks/1", null, { mode: "container" });
    await lockKeys(client);
    await other.delete("/locks/2");
    await other.create("/locks/2");
    await other.set("/locks/3", "data");
    await other.setAcl("/locks/4", openAcl);
    await new Mutex(other, "/locks/5").acquire();
    await new Mutex(other, "/locks/6").run(ignore);
    await sleep(20_000);
    expect(await remaining(other)).toEqual(["0", "1", "2", "3", "4", "5", "6"]);
  }));

test("a client deletes many directories whose last holder was another client", () =>
  inScene(async ({ client, other }) => {
    await lockKeys(client);
    const leases = await forKeys(many, (path) => new Mutex(other, path).acquire());
    await sleep(15_000);
    await Promise.all(leases.map((lease) => lease.release()));
    await sleep(10_000);
    expect(await remaining(other)).toEqual([]);
  }));

test("the sweep deletes the rest of a batch if some directories change after its check", () =>
  inScene(async (scene) => {
    const { client, other } = scene;
    await lockKeys(client);
    beforeSweep(scene, async () => {
      await new Mutex(other, "/locks/0").acquire();
      await other.set("/locks/1", "data");
      await other.delete("/locks/2");
      await other.delete("/locks/3");
      await other.create("/locks/3");
    });
    await sleep(10_000);
    expect(await remaining(other)).toEqual(["0", "1", "3"]);
  }));

test("acquire() succeeds while the sweep deletes the lock's directory", () =>
  inScene(async (scene) => {
    const { client, other } = scene;
    await lockKeys(client);
    let locking: Promise<unknown> | undefined;
    beforeSweep(scene, async () => void (locking = Promise.all([lockKeys(client), lockKeys(other)])));
    await sleep(10_000);
    await expect(locking).resolves.toHaveLength(2);
  }));

test("the sweep gives up without permission to delete", () =>
  inScene(async ({ client, other, requests }) => {
    const perms = Permission.read | Permission.create;
    await other.create("/locks", null, { acl: openAcl.map((entry) => ({ ...entry, perms })) });
    await lockKeys(client);
    await sleep(10_000);
    requests.length = 0;
    await sleep(20_000);
    expect(requests).toEqual([]);
    expect(await remaining(other)).toHaveLength(many);
  }));

test("the sweep keeps the client's chroot", () =>
  inScene(
    async ({ client, other }) => {
      await lockKeys(client);
      await sleep(10_000);
      expect(await other.children("/app")).toEqual([]);
    },
    { chroot: "/app" },
  ));

test("close() deletes many unused directories, and rejects other calls immediately", () =>
  inScene(async ({ client, other }) => {
    await forKeys(many, (path) => new Semaphore(client, path, { limit: 1 }).run(ignore));
    const lease = await new Mutex(client, "/held").acquire();
    const closing = client.close();
    expect(lease.signal.aborted).toBe(true);
    await expect(client.exists("/")).rejects.toMatchObject({ code: "CLOSED" });
    await closing;
    expect(await remaining(other, "/")).toEqual(["held", "zookeeper"]);
    expect(await remaining(other, "/held")).toEqual([]);
  }));

test("close() ends the session if the sweep gets no response", () =>
  inScene(async (scene) => {
    const { client, other } = scene;
    await lockKeys(client);
    await new Mutex(client, "/held").acquire();
    scene.intercept = () => new Promise(ignore);
    await client.close();
    expect(await remaining(other, "/held")).toEqual([]);
  }));

test("a client deletes the directories of the locks that it lost with its session", () =>
  simulate({ runs: 1 }, async (world) => {
    const { connectString } = world.ensemble();
    const holder = world.process("holder", async () => {
      const client = await connect(connectString, { logger: false });
      await forKeys(many, (path) => new Mutex(client, path).acquire());
    });
    await world.run("5s");
    holder.pause();
    await world.run("20s");
    const other = await connect(connectString);
    expect(await remaining(other)).toHaveLength(many);
    holder.resume();
    await world.run("10s");
    expect(await remaining(other)).toEqual([]);
  }));

test("a steady load of new keys costs at most 2.5 commits for each lock, with the deletion of its directory", () =>
  inScene(async (scene) => {
    const { client, other, requests } = scene;
    const keys = 600;
    await other.create("/locks");
    // Further directories become due during the round trips of a sweep.
    scene.intercept = ({ op }) => (op === "sync" ? sleep(40) : undefined);
    for (let key = 0; key < keys; key++) await new Mutex(client, `/locks/${key}`).run(() => sleep(20));
    await sleep(10_000);
    const commits = requests.filter(({ op }) => /^(create|delete|multi$)/.test(op));
    expect(commits.length / keys).toBeLessThanOrEqual(2.5);
    expect(await other.children("/locks")).toEqual([]);
  }));

test("a new key is predicted together with a parent that the sweep deletes between its uses", () =>
  inScene(async ({ client, other, requests }) => {
    await other.create("/locks");
    for (let use = 0; use < 5; use++) {
      await lockKeys(client);
      requests.length = 0;
      await new Mutex(client, `/locks/tenant/${use}`).run(ignore);
      const sent = requests.flatMap<{ op: string }>((each) => (each.op === "multi" ? each.operations : each));
      expect(sent.map(({ op }) => op)).toEqual([
        "createContainer",
        "createContainer",
        "create2",
        "getChildren",
        "delete",
      ]);
      await sleep(10_000);
    }
  }));

test("predicted directories count towards a transaction's limit of 128 operations", () =>
  inScene(async ({ client, requests }) => {
    for (let burst = 0; burst < 20; burst++)
      await forKeys(100, (path) => new Mutex(client, `${path}-${burst}`).run(ignore));
    const withDirectories = requests.flatMap((each) =>
      each.op === "multi" && each.operations[0]?.op === "createContainer" ? each.operations.length : [],
    );
    expect(Math.max(...withDirectories)).toBe(128);
  }));
