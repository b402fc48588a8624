import { Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { queued, waitForContenders } from "../support/recipes/lock-queue.ts";
import { addStalledWaiter } from "../support/recipes/lock-shortcuts.ts";
import { ownPath } from "../support/servers/own-path.ts";
import { sleep } from "../support/sleep.ts";
import { startCurator } from "./support/java.ts";
import { usePair } from "./support/pair.ts";
import { describePeer } from "./support/servers.ts";

const longTimeoutMs = 30_000;
const shortTimeoutMs = 300;

describePeer("Apache Curator", (server) => {
  const curator = usePair(server, startCurator);

  test("ReadWriteLock and InterProcessReadWriteLock exclude each other, including after downgrades", async () => {
    const { a } = curator;
    const path = `${await ownPath(server.client)}/rw`;
    const lock = new ReadWriteLock(server.client, path);
    const reader = await lock.read.acquire();
    expect(await a.call("rw.acquire", path, "read", longTimeoutMs)).toBe(true);
    const writer = await queued(server.client, path, () => lock.write.acquire());
    await reader.release();
    expect(writer.isHeld()).toBe(false);
    await a.call("rw.release", path, "read");
    const written = await writer.lease;
    expect(await a.call("rw.acquire", path, "read", shortTimeoutMs)).toBe(false);
    const writing = a.call("rw.acquire", path, "write", longTimeoutMs);
    await waitForContenders(server.client, path, 2);
    const downgraded = await written.downgrade();
    expect(await lock.holders()).toHaveLength(1);
    await downgraded.release();
    expect(await writing).toBe(true);
    // Curator's own downgrade creates a reader with the writer's sequence number.
    expect(await a.call("rw.acquire", path, "read", longTimeoutMs)).toBe(true);
    const next = await queued(server.client, path, () => lock.write.acquire());
    await a.call("rw.release", path, "write");
    await waitForContenders(server.client, path, 2);
    expect(next.isHeld()).toBe(false);
    expect((await lock.holders()).map(({ mode }) => mode)).toEqual(["read"]);
    await a.call("rw.release", path, "read");
    await (await next.lease).release();
  });

  test("Semaphore and InterProcessSemaphoreV2 share one limit", async () => {
    const { a, b } = curator;
    const path = `${await ownPath(server.client)}/semaphore`;
    const semaphore = new Semaphore(server.client, path, { limit: 3 });
    const lease = await semaphore.acquire({ permits: 2 });
    expect(await a.call("semaphore.acquire", path, 3, longTimeoutMs)).toBe(true);
    expect(await b.call("semaphore.acquire", path, 3, shortTimeoutMs)).toBe(false);
    expect(await semaphore.tryAcquire()).toBeUndefined();
    expect(await semaphore.holders()).toHaveLength(3);
    const waiting = await queued(server.client, `${path}/locks`, () => semaphore.acquire());
    await a.call("semaphore.release", path);
    await lease.release();
    await (await waiting.lease).release();
  });

  test("Semaphore passes its own kind of waiter, but not one of InterProcessSemaphoreV2", async () => {
    const path = `${await ownPath(server.client)}/semaphore`;
    const semaphore = new Semaphore(server.client, path, { limit: 9 });
    const stalled = await addStalledWaiter(server.client, path, 9);
    await semaphore.run(() => {});
    const java = curator.a.call("semaphore.acquire", path, 9, longTimeoutMs);
    await waitForContenders(server.client, `${path}/locks`, 2);
    await expect(semaphore.acquire({ timeoutMs: shortTimeoutMs })).rejects.toMatchObject({ code: "TIMEOUT" });
    await server.client.delete(stalled);
    expect(await java).toBe(true);
    await curator.a.call("semaphore.release", path);
  });

  test("Semaphore and InterProcessSemaphoreV2 serve all their callers within the limit under load", async () => {
    const path = `${await ownPath(server.client)}/semaphore`;
    const limit = 4;
    const semaphore = new Semaphore(server.client, path, { limit });
    let holders = 0;
    const hold = async (): Promise<void> => {
      expect(++holders).toBeLessThanOrEqual(limit);
      await sleep(30);
      holders--;
    };
    const inJava = [curator.a, curator.b].map((peer) => async () => {
      expect(await peer.call("semaphore.acquire", path, limit, longTimeoutMs)).toBe(true);
      await hold();
      await peer.call("semaphore.release", path);
    });
    const callers = [...inJava, ...Array.from({ length: 10 }, () => () => semaphore.run(hold))];
    await Promise.all(
      callers.map(async (call) => {
        for (let round = 0; round < 8; round++) await call();
      }),
    );
    await eventually(async () => (await semaphore.holders()).length === 0);
  });

  test("Mutex.observe() yields the holder of an InterProcessMutex, and undefined after its release", async () => {
    const { a } = curator;
    const path = `${await ownPath(server.client)}/lock`;
    const holders = new Mutex(server.client, path).observe();
    expect(await holders.next()).toEqual({ done: false, value: undefined });
    expect(await a.call("mutex.acquire", path, longTimeoutMs)).toBe(true);
    const { value } = await holders.next();
    const [name] = await server.client.children(path);
    expect(value).toMatchObject({ path: `${path}/${name}`, id: undefined, host: expect.any(String) });
    await a.call("mutex.release", path);
    expect(await holders.next()).toEqual({ done: false, value: undefined });
    await holders.return?.();
  });

  test("revocation works in both directions between Mutex and InterProcessMutex", async () => {
    const { a } = curator;
    const path = `${await ownPath(server.client)}/lock`;
    const mutex = new Mutex(server.client, path, { lockDelayMs: 60_000 });
    await a.call("mutex.makeRevocable", path);
    expect(await a.call("mutex.acquire", path, longTimeoutMs)).toBe(true);
    await server.client.sync(path);
    const java = await mutex.holder();
    expect(java).toMatchObject({ id: undefined });
    expect(await mutex.revoke()).toBe(true);
    await eventually(async () => (await a.call("mutex.revocations", path)) === 1);
    expect(await mutex.holder()).toEqual({ ...java, revoked: true });
    await a.call("mutex.release", path);
    let notified = 0;
    const lease = await mutex.acquire({ onRevoke: () => ++notified });
    // Curator still finds its position although the directory contains the lock delay's marker.
    expect(await a.call("mutex.acquire", path, shortTimeoutMs)).toBe(false);
    const holder = await mutex.holder();
    await a.call("mutex.revoke", holder?.path ?? "");
    await eventually(() => notified === 1);
    await lease.release();
    expect(await a.call("mutex.acquire", path, longTimeoutMs)).toBe(true);
    await a.call("mutex.release", path);
  });
});
