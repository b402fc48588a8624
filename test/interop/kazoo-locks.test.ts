import { type Client, connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { ownPath } from "../support/servers/own-path.ts";
import { startKazoo } from "./support/kazoo.ts";
import { usePair } from "./support/pair.ts";
import { handOvers, Register } from "./support/register.ts";
import { describePeer } from "./support/servers.ts";

const shortTimeoutSeconds = 0.1;
const longTimeoutSeconds = 15;

describePeer("kazoo", (server) => {
  const kazoo = usePair(server, startKazoo);
  const waitForContenders = (path: string, count: number): Promise<string[]> =>
    eventually(async () => {
      const names = await server.view.children(path);
      return names.length === count && names;
    });

  test("Lock is exclusive, and a failed attempt leaves no znode", async () => {
    const { a, b } = kazoo;
    const path = `${await ownPath(server.client)}/deep/lock`;
    await a.call("lock.start", path, "first");
    await b.call("lock.start", path, "second");

    expect(await a.call("lock.acquire", path, longTimeoutSeconds)).toBe(true);
    const [held] = await waitForContenders(path, 1);
    expect(held).toMatch(/^[0-9a-f]{32}__lock__0000000000$/);
    expect(await server.view.text(`${path}/${held}`)).toBe("first");
    expect(await server.view.owner(`${path}/${held}`)).toBe(await a.call("session"));
    expect(await b.call("lock.acquire", path, shortTimeoutSeconds)).toBe(false);
    expect(await b.call("lock.try", path)).toBe(false);
    expect(await server.view.children(path)).toEqual([held]);

    const waiting = b.call("lock.acquire", path, longTimeoutSeconds);
    await waitForContenders(path, 2);
    await eventually(async () => expect(await a.call("lock.contenders", path)).toEqual(["first", "second"]));
    await a.call("lock.release", path);
    expect(await waiting).toBe(true);
    await b.call("lock.release", path);
    expect(await server.view.children(path)).toEqual([]);
  });

  test("Lock passes to the next waiter when the holder's session is lost", async () => {
    const { a, b } = kazoo;
    const path = `${await ownPath(server.client)}/lock`;
    await a.call("lock.acquire", path, longTimeoutSeconds);
    const waiting = b.call("lock.acquire", path, longTimeoutSeconds);
    await waitForContenders(path, 2);
    await a.call("session.kill");
    expect(await waiting).toBe(true);
    await b.call("lock.release", path);
    expect(await server.view.children(path)).toEqual([]);
  });

  test("ReadLock and WriteLock admit many readers or one writer", async () => {
    const { a, b } = kazoo;
    const path = `${await ownPath(server.client)}/lock`;
    expect(await a.call("read.acquire", path, longTimeoutSeconds)).toBe(true);
    expect(await b.call("read.acquire", path, longTimeoutSeconds)).toBe(true);
    await b.call("read.release", path);
    const writing = b.call("write.acquire", path, longTimeoutSeconds);
    await waitForContenders(path, 2);
    await a.call("read.release", path);
    expect(await writing).toBe(true);
    expect(await a.call("read.acquire", path, shortTimeoutSeconds)).toBe(false);
    await b.call("write.release", path);
    expect(await server.view.children(path)).toEqual([]);
  });

  test("Semaphore grants no more leases than its limit", async () => {
    const { a, b } = kazoo;
    const path = `${await ownPath(server.client)}/semaphore`;
    expect(await a.call("semaphore.acquire", path, 1, longTimeoutSeconds)).toBe(true);
    const waiting = b.call("semaphore.acquire", path, 1, longTimeoutSeconds);
    await a.call("semaphore.release", path);
    expect(await waiting).toBe(true);
    await b.call("semaphore.release", path);
  });

  test("Lock waits for a Mutex if its extra_lock_patterns has the Mutex's marker", async () => {
    const { a } = kazoo;
    const path = `${await ownPath(server.client)}/lock`;
    const lease = await new Mutex(server.client, path).acquire();
    await a.call("lock.start", path, "kazoo", "lock-");
    let acquired = false;
    const waiting = a.call("lock.acquire", path, longTimeoutSeconds).then(() => {
      acquired = true;
    });
    await waitForContenders(path, 2);
    expect(acquired).toBe(false);
    await lease.release();
    await waiting;
    expect(await server.view.children(path)).toEqual([expect.stringMatching(/__lock__0000000001$/)]);
    await a.call("lock.release", path);
  });

  test.each([
    ["Lock", "lock.register"],
    ["Election", "election.register"],
  ])(
    "%s and Mutex exclude each other and all make progress if each is configured with the other's marker",
    { timeout: 300_000 },
    async (_, command) => {
      const each = 12;
      const register = await Register.make(server.client);
      const path = `${register.path}-lock`;
      const admitting = (client: Client): Mutex => new Mutex(client, path, { extraLockPatterns: ["__lock__"] });
      const gate = await admitting(server.client).acquire();
      const clients = await Promise.all(["node-1", "node-2"].map(() => connect(server.connectString)));
      try {
        const working = Promise.all([
          kazoo.a.call(command, path, register.path, "kazoo-1", each, "lock-"),
          kazoo.b.call(command, path, register.path, "kazoo-2", each, "lock-"),
          ...clients.map(async (client, index) => {
            const mutex = admitting(client);
            for (let hold = 0; hold < each; hold++) await mutex.run(() => register.write(client, `node-${index + 1}`));
          }),
        ]);
        working.catch(() => {});
        await waitForContenders(path, 5);
        expect((await admitting(server.client).queue()).map(({ id }) => id)).toEqual(
          expect.arrayContaining(["kazoo-1", "kazoo-2"]),
        );
        await gate.release();
        await working;
      } finally {
        await Promise.all(clients.map((client) => client.close()));
      }
      const { writers } = await register.check();
      expect(writers).toHaveLength(4 * each);
      expect(handOvers(writers)).toBeGreaterThan(2 * each);
      expect(await server.view.children(path)).toEqual([]);
    },
  );

  test("Election elects the next contender when the leader resigns", async () => {
    const { a, b } = kazoo;
    const path = `${await ownPath(server.client)}/election`;
    await a.call("election.start", path, "first");
    expect(await a.call("election.await", path, longTimeoutSeconds)).toBe(true);
    await b.call("election.start", path, "second");
    await waitForContenders(path, 2);
    expect(await b.call("election.await", path, shortTimeoutSeconds)).toBe(false);
    await eventually(async () => expect(await b.call("election.contenders", path)).toEqual(["first", "second"]));
    expect(await a.call("election.resign", path)).toBe(true);
    expect(await b.call("election.await", path, longTimeoutSeconds)).toBe(true);
    expect(await b.call("election.resign", path)).toBe(true);
    expect(await server.view.children(path)).toEqual([]);
  });
});
