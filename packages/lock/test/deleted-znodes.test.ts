import { CreateMode } from "@quorate/protocol";
import { expect, it } from "vitest";
import { rejection, trackSettled } from "../../../test/support/fake/turns.ts";
import type { ZnodeTree } from "../../../test/support/fake/znode-tree.ts";
import { Mutex } from "../src/mutex.ts";
import { ReadWriteLock } from "../src/read-write-lock.ts";
import { Semaphore } from "../src/semaphore.ts";
import { serveUntil } from "./support/calls.ts";
import { acquired, type Contender, mutexOf, serveAll } from "./support/contender.ts";
import { withThreeContenders } from "./support/three-contenders.ts";

let tree: ZnodeTree;
let a: Contender;
let b: Contender;

withThreeContenders((three) => {
  tree = three.tree;
  [a, b] = three.contenders;
});

function deleteDirectory(path: string): void {
  for (const name of tree.children(path)) tree.delete(`${path}/${name}`);
  tree.delete(path);
}

it("acquire() keeps waiting if the directory was recreated during a disconnect and the blocker's event comes first", async () => {
  await acquired(a);
  const [holder] = tree.children("/l");
  const waiting = trackSettled(mutexOf(b).acquire());
  await serveAll(b);
  await b.session.disconnect();
  // This deletes the znode of the waiter and drops its watches, so that no event is pending.
  await b.session.endAtServer();
  deleteDirectory("/l");
  await acquired(a);
  await b.session.connect();
  await b.session.fireWatch("deleted", `/l/${holder}`);
  await serveAll(b);
  expect([waiting.state, tree.children("/l").length]).toEqual(["pending", 2]);
});

it("acquire() enqueues again if the directory is deleted just before the waiter lists it", async () => {
  const waiting = trackSettled(new ReadWriteLock(b.client, "/rw").write.acquire());
  const first = new ReadWriteLock(a.client, "/rw").write.acquire();
  await serveAll(a, b);
  void (await first).release();
  await serveAll(a);
  await serveUntil(b, "getChildren", "/rw");
  deleteDirectory("/rw");
  await serveAll(b);
  expect(waiting.state).toBe("done");
});

it("downgrade() rejects with LeaseLostError if the directory was deleted", async () => {
  const writing = new ReadWriteLock(a.client, "/rw").write.acquire();
  await serveAll(a);
  deleteDirectory("/rw");
  const failure = rejection((await writing).downgrade());
  await serveAll(a);
  expect(await failure).toMatchObject({ code: "LEASE_LOST", reason: "node-deleted" });
});

it("tryAcquire() of a semaphore returns no lease for a permit that was deleted before it was counted", async () => {
  tree.create("/s");
  tree.create("/s/leases");
  const trying = new Semaphore(a.client, "/s", { limit: 1 }).tryAcquire();
  await serveUntil(a, "create2", "/s/leases/");
  await a.session.serve(1);
  deleteDirectory("/s/leases");
  await serveAll(a);
  expect(await trying).toBeUndefined();
});

it("hand-offs take no tokens from a contender whose name repeats in a recreated directory", async () => {
  tree.create("/l");
  const mutex = new Mutex(a.client, "/l", { handOffs: 8 });
  const [first, second] = [mutex.acquire(), trackSettled(mutex.acquire())];
  await serveAll(a);
  const lease = await first;
  expect(lease.fencingToken).toBeGreaterThan(0n);
  tree.create("/l/lock-", CreateMode.ephemeralSequential, 7n);
  void lease.release();
  await serveUntil(a, "exists", "/l/lock-");
  deleteDirectory("/l");
  await acquired(b);
  expect(tree.create("/l/lock-", CreateMode.ephemeralSequential, 7n).path).toBe("/l/lock-0000000001");
  await a.session.serve(2);
  expect(second.state).toBe("pending");
});
