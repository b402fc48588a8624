import { SessionExpiredError } from "@quorate/core";
import { zookeeperTest } from "@quorate/testing/vitest";
import { beforeEach, describe, expect, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { Queue } from "../../src/index.ts";
import { drained, expectEmpty, taken } from "./support/taking.ts";

const test = zookeeperTest({ listen: false });

let path = "";
let tests = 0;

beforeEach(() => {
  path = `/leases-${++tests}`;
});

describe("a claimed item", () => {
  test("is delivered to another consumer only after the holder's session expires", async ({ zookeeper }) => {
    await using one = await zookeeper.connect();
    await using two = await zookeeper.connect();
    await new Queue<number>(one, path).put(1);
    const lost = await taken(new Queue<number>(one, path));
    const waiting = new Queue<number>(two, path).take();
    await eventually(() => zookeeper.server?.leaks().watches.length === 2);
    zookeeper.server?.expireSession(one.session.id);
    const item = await waiting;
    expect(item).toMatchObject({ id: lost.id, attempts: 2, value: 1 });
    expect(item.fencingToken).toBeGreaterThan(lost.fencingToken);
    await eventually(() => lost.signal.aborted);
    expect(await failureOf(lost.ack())).toMatchObject({ code: "LEASE_LOST", reason: "session-ended" });
    await lost.release();
    item.assertHeld();
    await item.ack();
    await expectEmpty(two, path);
  });

  test("cannot be acked after its claim is deleted, whether or not another consumer has claimed it", async ({
    zookeeper,
  }) => {
    await using one = await zookeeper.connect();
    await using two = await zookeeper.connect();
    const mine = new Queue<number>(one, path);
    await mine.put(1);
    for (const holder of ["none", "another"] as const) {
      const stale = await taken(mine);
      await two.delete(`${path}/claims/${stale.id}`);
      const other = holder === "another" ? await taken(new Queue<number>(two, path)) : undefined;
      expect(await failureOf(stale.ack())).toMatchObject({ code: "LEASE_LOST", reason: "node-deleted" });
      expect(stale.signal.aborted).toBe(true);
      await stale.release();
      expect(await two.exists(`${path}/items/${stale.id}`)).toBeDefined();
      if (other === undefined) continue;
      expect(await two.exists(`${path}/claims/${stale.id}`)).toBeDefined();
      await other.ack();
    }
    await expectEmpty(two, path);
  });

  test("can be acked only once; afterwards ack() and deadLetter() reject and release() does nothing", async ({
    zookeeper,
  }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<number>(client, path);
    await queue.put(1);
    const item = await taken(queue);
    const [first, second] = await Promise.allSettled([item.ack(), item.ack()]);
    expect([first?.status, second?.status]).toEqual(["fulfilled", "rejected"]);
    expect(await failureOf(item.ack())).toMatchObject({ code: "LEASE_LOST", reason: "released" });
    expect(await failureOf(item.deadLetter())).toMatchObject({ code: "LEASE_LOST", reason: "released" });
    await item.release();
    expect(item.signal.aborted).toBe(false);
    expect(() => item.assertHeld()).toThrow(expect.objectContaining({ reason: "released" }));
    await expectEmpty(client, path);
  });

  test("is acked atomically with the writes of ack({ with })", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<number>(client, path);
    await queue.put(1);
    const item = await taken(queue);
    const failing = item.ack({ with: (effects) => effects.create(`${path}/done`).set("/missing", "x") });
    expect(await failureOf(failing)).toMatchObject({ code: "NO_NODE", path: "/missing", index: 1 });
    item.assertHeld();
    expect(await client.exists(`${path}/done`)).toBeUndefined();
    await item.ack({ with: (effects) => effects.create(`${path}/done`, "1") });
    expect(Buffer.from((await client.get(`${path}/done`)).data ?? []).toString()).toBe("1");
    await expectEmpty(client, path);
  });

  test("fences the writes of transaction()", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<number>(client, path);
    await queue.put(1);
    const item = await taken(queue);
    await item.transaction().create(`${path}/a`).commit();
    await client.delete(`${path}/claims/${item.id}`);
    const other = await taken(new Queue<number>(client, path));
    // The claim's znode exists again but belongs to another consumer, which the item's version reveals.
    expect(await failureOf(item.transaction().create(`${path}/b`).commit())).toMatchObject({ code: "LEASE_LOST" });
    expect(await client.exists(`${path}/b`)).toBeUndefined();
    expect(await failureOf(other.transaction().set("/missing", "").commit())).toMatchObject({
      code: "NO_NODE",
      index: 0,
    });
    await other.ack();
  });

  test("can be taken again by the same Queue after its lease is lost, even before release()", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<number>(client, path);
    await queue.put(1);
    const lost = await taken(queue);
    await client.delete(`${path}/claims/${lost.id}`);
    await eventually(() => lost.signal.aborted);
    const item = await taken(queue);
    expect(item.attempts).toBe(2);
    await lost.release();
    await item.ack();
    await expectEmpty(client, path);
  });

  test("has an up-to-date attempt count if it changed after it was read ahead", async ({ zookeeper }) => {
    await using one = await zookeeper.connect();
    await using two = await zookeeper.connect();
    const queue = new Queue<string>(one, path);
    await queue.putMany(["a", "b"]);
    const items = queue.consume();
    const { value: a } = await items.next();
    await (await taken(new Queue<string>(two, path))).release();
    await a?.ack();
    const { value: b } = await items.next();
    expect(b).toMatchObject({ value: "b", attempts: 2 });
    await b?.ack();
    await items.return?.();
    await expectEmpty(two, path);
  });

  test("is lost as soon as the connection drops with onSuspended abort", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<number>(client, path, { onSuspended: "abort" });
    await queue.put(1);
    const item = await taken(queue);
    zookeeper.server?.dropConnections({ sessionId: client.session.id });
    await eventually(() => item.signal.aborted);
    expect(await failureOf(item.ack())).toMatchObject({ code: "LEASE_LOST", reason: "suspended" });
    await item.release();
    expect(await taken(queue)).toMatchObject({ attempts: 2 });
  });
});

describe("release()", () => {
  test("takes effect after an earlier ack() and before a later one", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<number>(client, path);
    await queue.putMany([1, 2]);
    const [acked, released] = [await taken(queue), await taken(queue)];
    await Promise.all([acked.ack(), acked.release()]);
    const failing = released.ack({ with: (effects) => effects.delete("/missing") });
    expect(await Promise.allSettled([failing, released.release(), released.ack()])).toMatchObject([
      { reason: { code: "NO_NODE" } },
      { status: "fulfilled" },
      { reason: { code: "LEASE_LOST" } },
    ]);
    expect(await queue.list()).toMatchObject([{ value: 2, attempts: 1 }]);
    expect(await queue.stats()).toMatchObject({ claimed: 0 });
  });

  test.for(["timeout", "loss"])("does not wait for a hung `with` after the ack's %s", async (end, { zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<number>(client, path);
    await queue.put(1);
    const item = await taken(queue);
    const timeoutMs = end === "timeout" ? 1 : undefined;
    const failure = failureOf(item.ack({ with: () => new Promise(() => {}), timeoutMs }));
    if (end === "loss") await client.delete(`${path}/claims/${item.id}`);
    await item.release();
    expect(await failure).toMatchObject({ code: end === "loss" ? "LEASE_LOST" : "TIMEOUT" });
    expect(await queue.stats()).toMatchObject({ ready: 1, claimed: 0 });
  });

  test("makes the item available immediately, at its original position", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<string>(client, path);
    await queue.putMany(["a", "b"]);
    const item = await taken(queue);
    await Promise.all([item.release(), item.release()]);
    expect(await drained(queue, 2)).toEqual(["a", "b"]);
  });

  test("resolves if the server has expired the session before the client noticed", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<number>(client, path);
    await queue.put(1);
    const item = await taken(queue);
    const transaction = vi.spyOn(client.session, "transaction").mockImplementation(() => {
      throw new SessionExpiredError("the server says the session has expired", { outcome: "not-applied" });
    });
    await item.release();
    expect(transaction).toHaveBeenCalled();
  });

  test("does not recreate the item if the queue was deleted", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<number>(client, path);
    await queue.put(1);
    const item = await taken(queue);
    await client.delete(path, { recursive: true });
    await item.release({ delayMs: 1 });
    expect(await queue.size()).toBe(0);
  });

  test("with a delay moves the item to the end of the queue and keeps its attempt count", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<string>(client, path);
    await queue.putMany(["a", "b"]);
    const item = await taken(queue);
    await item.release({ delayMs: 1 });
    expect(await queue.list()).toMatchObject([
      { value: "b", dueMs: undefined },
      { value: "a", dueMs: expect.any(Number), holder: undefined },
    ]);
    expect(await drained(queue, 1)).toEqual(["b"]);
    const again = await taken(queue);
    expect(again).toMatchObject({ value: "a", attempts: 2 });
    expect(again.id).not.toBe(item.id);
    await again.ack();
    await expectEmpty(client, path);
  });
});

describe("dead letters", () => {
  test("an item that is released maxAttempts times is dead-lettered with its attempts and data", async ({
    zookeeper,
  }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<string>(client, path, { maxAttempts: 3 });
    await queue.put("poison", { priority: 7 });
    await queue.put("good");
    const seen: string[] = [];
    for await (const item of queue.consume()) {
      seen.push(`${item.value} ${item.attempts}`);
      if (item.value === "good") {
        await item.ack();
        break;
      }
      await item.release({ delayMs: item.attempts === 1 ? 1 : 0 });
    }
    expect(seen.filter((value) => value.startsWith("poison")).length).toBeLessThanOrEqual(3);
    const rest = queue.consume();
    while ((await queue.stats()).failed === 0) await (await rest.next()).value?.release();
    await rest.return?.();
    expect(await queue.failed.list()).toMatchObject([{ priority: 7, attempts: 3, value: "poison", isValid: true }]);
    expect(await queue.size()).toBe(0);
  });

  test("an item whose consumers crash maxAttempts times is dead-lettered by the next consumer", async ({
    zookeeper,
  }) => {
    await using survivor = await zookeeper.connect();
    const queue = new Queue<string>(survivor, path, { maxAttempts: 2 });
    await queue.put("poison");
    for (const attempts of [1, 2]) {
      const victim = await zookeeper.connect();
      expect(await taken(new Queue<string>(victim, path, { maxAttempts: 2 }))).toMatchObject({ attempts });
      zookeeper.server?.expireSession(victim.session.id);
      await victim.close();
    }
    const waiting = queue.take();
    await eventually(async () => (await queue.stats()).failed === 1);
    await queue.put("good");
    const item = await waiting;
    expect(item.value).toBe("good");
    await item.ack();
    expect(await queue.failed.list()).toMatchObject([{ attempts: 2, value: "poison" }]);
  });

  test("an item is not dead-lettered while a consumer holds it on its last attempt", async ({ zookeeper }) => {
    await using one = await zookeeper.connect();
    await using two = await zookeeper.connect();
    const options = { maxAttempts: 1 };
    const mine = new Queue<string>(one, path, options);
    await mine.put("a");
    const item = await taken(mine);
    expect(await failureOf(new Queue<string>(two, path, options).take({ timeoutMs: 30 }))).toMatchObject({
      code: "TIMEOUT",
    });
    await item.ack();
    await expectEmpty(one, path);
  });

  test("an item that cannot be decoded is dead-lettered immediately", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await new Queue<Uint8Array>(client, path, { codec: "bytes" }).put(Buffer.from("{"));
    const queue = new Queue<number>(client, path);
    await queue.put(1);
    expect(await drained(queue, 1)).toEqual([1]);
    expect(await queue.failed.list()).toMatchObject([
      { isValid: false, value: undefined, data: new Uint8Array([123]) },
    ]);
  });

  test("an item moved by deadLetter() can be retried or deleted", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<string>(client, path);
    await queue.putMany(["a", "b"], { priority: 4 });
    for (let count = 0; count < 2; count++) await (await taken(queue)).deadLetter();
    const [a, b] = await queue.failed.list();
    expect([a?.value, b?.value]).toEqual(["a", "b"]);
    expect(await queue.failed.list({ limit: 1 })).toHaveLength(1);
    await queue.failed.retry(a?.id ?? "");
    await queue.failed.delete(b?.id ?? "");
    await queue.failed.delete(b?.id ?? "");
    expect(await failureOf(queue.failed.retry(a?.id ?? ""))).toMatchObject({ code: "NO_NODE" });
    expect(await failureOf(queue.failed.retry("../a"))).toMatchObject({ code: "INVALID_ARGUMENT" });
    const item = await taken(queue);
    expect(item).toMatchObject({ value: "a", priority: 4, attempts: 1 });
    await item.ack();
    await expectEmpty(client, path);
  });
});
