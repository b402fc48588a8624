import { expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { ownPath } from "../support/servers/own-path.ts";
import { startCurator } from "./support/java.ts";
import { usePair } from "./support/pair.ts";
import { describePeer } from "./support/servers.ts";

/** The timeouts for an attempt that must fail and for one that must succeed. */
const shortTimeoutMs = 100;
const longTimeoutMs = 15_000;
const uuid = "[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}";

describePeer("Apache Curator", (server) => {
  const curator = usePair(server, startCurator);
  const children = (path: string): Promise<string[]> => server.view.children(path);

  test("InterProcessMutex is exclusive and reentrant, and a failed attempt leaves no znode", async () => {
    const { a, b } = curator;
    const path = `${await ownPath(server.client)}/deep/down/lock`;

    expect(await a.call("mutex.acquire", path, longTimeoutMs)).toBe(true);
    expect(await a.call("mutex.acquire", path, longTimeoutMs)).toBe(true);
    const [held, ...others] = await children(path);
    expect(others).toEqual([]);
    expect(held).toMatch(new RegExp(`^_c_${uuid}-lock-0000000000$`));
    expect(await server.view.owner(`${path}/${held}`)).toBe(await a.call("session"));

    expect(await b.call("mutex.acquire", path, shortTimeoutMs)).toBe(false);
    expect(await children(path)).toEqual([held]);

    await a.call("mutex.release", path);
    expect(await b.call("mutex.acquire", path, shortTimeoutMs)).toBe(false);
    await a.call("mutex.release", path);
    expect(await b.call("mutex.acquire", path, longTimeoutMs)).toBe(true);
    await b.call("mutex.release", path);
    expect(await children(path)).toEqual([]);
  });

  test("InterProcessMutex passes to the next waiter after a release or a session loss", async () => {
    const { a, b } = curator;
    const path = `${await ownPath(server.client)}/lock`;

    await a.call("mutex.acquire", path, longTimeoutMs);
    const waiting = b.call("mutex.acquire", path, longTimeoutMs);
    await eventually(async () => (await children(path)).length === 2);
    await a.call("sync", path);
    expect(await a.call("mutex.participants", path)).toEqual(
      (await children(path)).sort(bySequence).map((name) => `${path}/${name}`),
    );
    await a.call("mutex.release", path);
    expect(await waiting).toBe(true);

    const next = a.call("mutex.acquire", path, longTimeoutMs);
    await eventually(async () => (await children(path)).length === 2);
    // This command runs on the thread that holds the lock.
    await b.call("session.kill");
    expect(await next).toBe(true);
    expect(await children(path)).toHaveLength(1);
    await a.call("mutex.release", path);
    await expect(b.call("mutex.release", path)).resolves.toBeNull();
  });

  test("Revoker notifies the holder by writing to its znode", async () => {
    const { a, b } = curator;
    const path = `${await ownPath(server.client)}/lock`;

    await a.call("mutex.makeRevocable", path);
    await a.call("mutex.acquire", path, longTimeoutMs);
    const holder = `${path}/${(await children(path))[0]}`;
    await b.call("mutex.revoke", holder);
    await eventually(async () => (await a.call("mutex.revocations", path)) === 1);
    expect(await server.view.text(holder)).toBe("__REVOKE__");
    await a.call("mutex.release", path);
  });

  test("InterProcessReadWriteLock admits many readers or one writer, and the writer may also read", async () => {
    const { a, b } = curator;
    const path = `${await ownPath(server.client)}/lock`;

    expect(await a.call("rw.acquire", path, "read", longTimeoutMs)).toBe(true);
    expect(await b.call("rw.acquire", path, "read", longTimeoutMs)).toBe(true);
    expect((await children(path)).every((name) => name.includes("-__READ__"))).toBe(true);
    await b.call("rw.release", path, "read");
    expect(await b.call("rw.acquire", path, "write", shortTimeoutMs)).toBe(false);

    const writing = b.call("rw.acquire", path, "write", longTimeoutMs);
    await eventually(async () => (await children(path)).some((name) => name.includes("-__WRIT__")));
    await a.call("rw.release", path, "read");
    expect(await writing).toBe(true);
    expect(await a.call("rw.acquire", path, "read", shortTimeoutMs)).toBe(false);
    expect(await b.call("rw.acquire", path, "read", longTimeoutMs)).toBe(true);
    await b.call("rw.release", path, "write");
    expect(await a.call("rw.acquire", path, "read", longTimeoutMs)).toBe(true);
    await a.call("rw.release", path, "read");
    await b.call("rw.release", path, "read");
    expect(await children(path)).toEqual([]);
  });

  test("InterProcessSemaphoreV2 grants no more leases than its limit", async () => {
    const { a, b } = curator;
    const path = `${await ownPath(server.client)}/semaphore`;

    expect(await a.call("semaphore.acquire", path, 1, longTimeoutMs)).toBe(true);
    expect(await b.call("semaphore.acquire", path, 1, shortTimeoutMs)).toBe(false);
    const waiting = b.call("semaphore.acquire", path, 1, longTimeoutMs);
    await a.call("semaphore.release", path);
    expect(await waiting).toBe(true);
    await b.call("semaphore.release", path);
    await eventually(async () => (await children(`${path}/leases`)).length === 0);
  });
});

function bySequence(a: string, b: string): number {
  return a.slice(-10) < b.slice(-10) ? -1 : 1;
}
