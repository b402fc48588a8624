import { connect, wireDriver } from "@quorate/core";
import { EphemeralNode } from "@quorate/liveness";
import { Mutex, Semaphore } from "@quorate/lock";
import { Queue } from "@quorate/sync";
import { simulate, type World } from "@quorate/testing/simulation";
import { expect, it } from "vitest";
import { addStalledWaiter, lockNewKeys, streakKeys } from "../support/recipes/lock-shortcuts.ts";
import { runs } from "./support/runs.ts";
import { withholdingTransport } from "./support/withholding-transport.ts";

async function setUp(world: World, version = "3.9.6") {
  const { connectString } = world.ensemble({ members: 1, version });
  const { transport, ...link } = withholdingTransport();
  const client = await connect(connectString, { driver: wireDriver({ transport }) });
  return { ...link, client, other: await connect(connectString) };
}

it.for(["3.9.6", "3.5.10"])(
  "a client of ZooKeeper %s polls for late znodes only for a minute after a lost create",
  (version) =>
    simulate(runs(1), async (world) => {
      const { client, other, requests, withhold } = await setUp(world, version);
      const requestsIn = async (duration: "70s" | "10m"): Promise<number> => {
        await world.run("2s");
        requests.length = 0;
        await world.run(duration);
        return requests.length;
      };
      await client.create("/lock");
      const mutex = new Mutex(client, "/lock");
      await mutex.run(() => {});
      expect(await requestsIn("10m")).toBe(0);

      const [applyLate] = await Promise.all([withhold("create2"), mutex.run(() => {})]);
      applyLate();
      // Twelve listings, and the late znode's `exists` and `delete`.
      expect(await requestsIn("70s")).toBe(14);
      expect(await other.children("/lock")).toEqual([]);
      expect(await requestsIn("10m")).toBe(0);
    }),
);

it.for(["createContainer", "create2", "multi"])(
  "a late %s of a lock with a predicted directory leaves no contender",
  (op) =>
    simulate(runs(1), async (world) => {
      const { client, requests, withhold } = await setUp(world);
      await lockNewKeys(client, "/locks", op === "multi" ? streakKeys : undefined);
      requests.length = 0;
      const [applyLate] = await Promise.all([withhold(op), new Mutex(client, "/locks/key").run(() => {})]);
      expect(requests[0]).toBe(op === "multi" ? op : "createContainer");
      applyLate();
      await world.run("10s");
      expect(await client.ephemerals()).toEqual([]);
    }),
);

it("a late permit of a waiter that was admitted out of turn is deleted", () =>
  simulate(runs(1), async (world) => {
    const { client, other, withhold } = await setUp(world);
    await addStalledWaiter(other, "/limit", 5);
    const larger = await addStalledWaiter(other, "/limit", 5, 2);
    const running = new Semaphore(client, "/limit", { limit: 5 }).run(() => {});
    await world.run("1s");
    const [applyLate] = await Promise.all([withhold("create2"), other.delete(larger), running]);
    applyLate();
    await world.run("1s");
    expect(await other.children("/limit/leases")).toHaveLength(1);
    await world.run("9s");
    expect(await other.children("/limit/leases")).toEqual([]);
  }));

it("a late claim of an aborted take() does not hide its item while the consumer holds another one", () =>
  simulate(runs(1), async (world) => {
    const { client, other, withhold } = await setUp(world);
    const queue = new Queue<number>(client, "/queue");
    await queue.put(1);
    await queue.put(2);
    const first = await queue.take();
    await world.run("2s");

    const abort = new AbortController();
    const withheld = withhold("multi").finally(() => abort.abort());
    await expect(queue.take({ signal: abort.signal })).rejects.toMatchObject({ code: "ABORTED" });
    await world.run("3s");
    (await withheld)();
    await world.run("1s");

    expect((await new Queue(other, "/queue").take({ timeoutMs: 10_000 })).value).toBe(2);
    await first.ack();
  }));

it("put() adds no item after it has rejected with TOO_LARGE, although a lost attempt arrives late", () =>
  simulate(runs(1), async (world) => {
    const { client, withhold } = await setUp(world);
    const queue = new Queue(client, "/queue");
    await queue.put("first");
    const rejection = expect(queue.put("x".repeat(2_000))).rejects.toMatchObject({ code: "TOO_LARGE" });
    const applyLate = await withhold("multi");
    await withhold("multi");
    await withhold("multi");
    await rejection;
    applyLate();
    await world.run("1s");
    expect(await queue.size()).toBe(1);
  }));

it.for(["deleted", "taken over"])("a late znode of a closed EphemeralNode is deleted if its first one was %s", (end) =>
  simulate(runs(1), async (world) => {
    const { client, other, withhold } = await setUp(world);
    const [applyLate, node] = await Promise.all([withhold("create2"), EphemeralNode.keep(client, "/node")]);
    const successor = end === "taken over" ? await EphemeralNode.keep(other, "/node") : undefined;
    await world.run("1s");
    const deleting = successor === undefined ? other.delete("/node") : undefined;
    await Promise.all([deleting, node.close()]);
    await successor?.close();
    applyLate();
    await world.run("1s");
    expect(await other.exists("/node")).toBeDefined();
    await world.run("9s");
    expect(await other.exists("/node")).toBeUndefined();
  }),
);
