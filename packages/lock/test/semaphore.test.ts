import type { Lease } from "@quorate/core";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { flushMicrotasks, rejection, trackSettled } from "../../../test/support/fake/turns.ts";
import { ZnodeTree } from "../../../test/support/fake/znode-tree.ts";
import { Semaphore } from "../src/semaphore.ts";
import { Contender, released, serveAll } from "./support/contender.ts";

let tree: ZnodeTree;
let a: Contender;
let b: Contender;

beforeEach(async () => {
  vi.useFakeTimers();
  tree = new ZnodeTree();
  [a, b] = [await Contender.connect(tree), await Contender.connect(tree)];
  for (const path of ["/s", "/s/locks", "/s/leases"]) tree.create(path);
});

afterEach(async () => {
  for (const { client } of [a, b]) await client.close();
  expect(vi.getTimerCount()).toBe(0);
  vi.useRealTimers();
});

const semaphoreOf = ({ client }: Contender): Semaphore => new Semaphore(client, "/s", { limit: 3 });

async function acquired(contender: Contender, permits: number): Promise<Lease> {
  const acquiring = semaphoreOf(contender).acquire({ permits });
  await serveAll(contender);
  return acquiring;
}

describe("Semaphore", () => {
  it("acquire() takes two round trips, and does not wait for the delete of its queue znode", async () => {
    const acquiring = trackSettled(semaphoreOf(a).acquire({ permits: 2 }));
    await flushMicrotasks();
    expect(a.session.open.map(({ operation }) => operation.op)).toEqual(["create2", "getChildren", "getChildren"]);
    await a.session.serve(3);
    expect(a.session.open.map(({ operation }) => operation.op)).toEqual(["create2", "create2", "multiRead"]);
    await a.session.serve(3);
    expect(acquiring.state).toBe("done");
    expect(a.session.open.map(({ operation }) => operation.op)).toEqual(["delete"]);
    await serveAll(a);
    expect([tree.children("/s/locks"), tree.children("/s/leases").length]).toEqual([[], 2]);
    await released(a, await acquiring.promise);
    expect(tree.children("/s/leases")).toEqual([]);
  });

  it("acquire() keeps waiting after five expiries that each delete its queue znode", async () => {
    const lease = await acquired(b, 3);
    const acquiring = trackSettled(semaphoreOf(a).acquire());
    for (let count = 0; count < 5; count++) {
      await serveAll(a, b);
      await vi.advanceTimersByTimeAsync(1_500);
      await serveAll(a, b);
      Object.assign(a.session, { lastRequest: "delete" });
      expect(tree.children("/s/locks")).toHaveLength(1);
      tree.delete(`/s/locks/${tree.children("/s/locks")[0]}`);
      await Promise.all([a.session.endAtServer(), a.session.expire()]);
      await a.session.connect();
    }
    await released(b, lease);
    await serveAll(a, b);
    expect(acquiring.state).toBe("done");
    expect(tree.children("/s/leases")).toHaveLength(1);
  });

  it('acquire() with onSuspended: "abort" keeps the first position across a reconnect', async () => {
    const lease = await acquired(b, 3);
    const semaphore = new Semaphore(a.client, "/s", { limit: 3, onSuspended: "abort" });
    const first = trackSettled(semaphore.acquire({ permits: 3 }));
    await serveAll(a, b);
    const second = trackSettled(semaphoreOf(b).acquire({ permits: 3 }));
    await serveAll(a, b);
    await a.session.disconnect();
    await a.session.connect();
    await serveAll(a, b);
    await released(b, lease);
    await serveAll(a, b);
    expect([first.state, second.state]).toEqual(["done", "pending"]);
  });

  it('acquire() with onSuspended: "abort" returns a lease that a disconnect ends, also after a wait', async () => {
    const lease = await acquired(b, 3);
    const acquiring = new Semaphore(a.client, "/s", { limit: 3, onSuspended: "abort" }).acquire();
    await serveAll(a, b);
    await released(b, lease);
    await serveAll(a, b);
    const { signal } = await acquiring;
    await a.session.disconnect();
    expect(signal.reason).toMatchObject({ code: "LEASE_LOST", reason: "suspended" });
  });

  it("tryAcquire() creates no permits if only some of the requested ones are free", async () => {
    const lease = await acquired(a, 2);
    const trying = trackSettled(semaphoreOf(b).tryAcquire({ permits: 2 }));
    await serveAll(b);
    expect(await trying.promise).toBeUndefined();
    expect(b.session.log.some((entry) => entry.includes("leases/"))).toBe(false);
    expect(tree.children("/s/locks")).toEqual([]);
    await released(a, lease);
  });

  it("tryAcquire() deletes its permits if concurrently created ones exceed the limit", async () => {
    const trying = trackSettled(semaphoreOf(a).tryAcquire({ permits: 2 }));
    await a.session.serve(3);
    for (let other = 0; other < 2; other++) tree.create(`/s/leases/_c_x-lease-${other}`);
    await serveAll(a);
    expect(await trying.promise).toBeUndefined();
    expect(tree.children("/s/leases")).toEqual(["_c_x-lease-0", "_c_x-lease-1"]);
    expect(tree.children("/s/locks")).toEqual([]);
  });

  it("acquire() deletes its permits and rejects with the server's error if one create fails", async () => {
    const failing = rejection(semaphoreOf(a).acquire({ permits: 2 }));
    await a.session.serve(4);
    await a.session.respondWithError(-102);
    await serveAll(a);
    expect(await failing).toMatchObject({ code: "NO_AUTH" });
    expect([...tree.children("/s/leases"), ...tree.children("/s/locks")]).toEqual([]);
  });

  const steps = Array.from({ length: 9 }, (_, step) => step);

  it.each(steps)("acquire() leaves no znode or watch if it is aborted after %i requests", async (step) => {
    const controller = new AbortController();
    const acquiring = trackSettled(semaphoreOf(a).acquire({ permits: 2, signal: controller.signal }));
    await flushMicrotasks();
    for (let served = 0; served < step; served++) await a.session.serve(1);
    controller.abort();
    await serveAll(a);
    if (acquiring.state === "done") await released(a, await acquiring.promise);
    else expect(await rejection(acquiring.promise)).toMatchObject({ code: "ABORTED", path: "/s" });
    expect([...tree.children("/s/leases"), ...tree.children("/s/locks")]).toEqual([]);
    expect(tree.watched).toEqual([]);
  });
});
