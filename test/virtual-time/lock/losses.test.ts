import { type Client, connect } from "@quorate/core";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import type { ReplyMatch } from "@quorate/testing";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { settledResult } from "../../faults/support/recorders.ts";
import { Routes } from "../../faults/support/routes.ts";
import { isLive, memberOf } from "../../faults/support/server-view.ts";
import { SessionKiller } from "../../faults/support/session-killer.ts";
import { type AnyLease } from "../../support/any-lease.ts";
import { eventually } from "../../support/eventually.ts";
import { contendersAt, queued, waitForContenders } from "../../support/recipes/lock-queue.ts";
import { type Servers, startServers } from "../../support/servers/servers.ts";

let ensemble: Servers;
let routes: Routes;
let killer: SessionKiller;
let client: Client;
let observer: Client;
let path: string;
let tests = 0;

beforeAll(async () => {
  ensemble = await startServers();
});

beforeEach(async () => {
  routes = await Routes.open(ensemble);
  killer = new SessionKiller(ensemble);
  observer = await connect(ensemble.connectString);
  client = await connect(routes.connectString, { driver: killer.driver });
  path = `/losses-${++tests}`;
});

afterEach(async () => {
  await client.close();
  await observer.close();
  await routes.close();
});

afterAll(async () => {
  await ensemble?.close();
});

const count = async (directory: string): Promise<number> => (await contendersAt(observer, directory)).length;

/** The number of children of `path`, contenders or not. */
async function left(): Promise<number> {
  await observer.sync(path);
  return (await observer.exists(path))?.numChildren ?? 0;
}

/** Ends the client's session on the servers without the client's knowledge. */
async function expire(): Promise<void> {
  await killer.endSession(client.session.id);
}

/** The znode is deleted with the session, and a client that is still connected may see that event first. */
const sessionEnded = { code: "LEASE_LOST", reason: expect.stringMatching(/^(session-ended|node-deleted)$/) };

describe("when the servers expire a session", () => {
  test("a waiting writer gets the lock from the expired reader, whose client can read again in its next session", async () => {
    const mine = new ReadWriteLock(client, path);
    const theirs = new ReadWriteLock(observer, path);
    const reader = await mine.read.acquire();
    const writer = await queued(observer, path, () => theirs.write.acquire());
    await expire();
    const written = await writer.lease;
    await eventually(() => reader.signal.aborted);
    expect(reader.signal.reason).toMatchObject(sessionEnded);
    expect(written.fencingToken).toBeGreaterThan(reader.fencingToken);
    const again = await queued(observer, path, () => mine.read.acquire());
    expect(again.isHeld()).toBe(false);
    await written.release();
    await (await again.lease).release();
    await reader.release();
    expect(await count(path)).toBe(0);
  });

  test("downgrade() of the expired writer rejects with LeaseLostError", async () => {
    const writer = await new ReadWriteLock(client, path).write.acquire();
    await expire();
    await eventually(() => writer.signal.aborted);
    expect(await settledResult(writer.downgrade())).toMatchObject({ error: { code: "LEASE_LOST" } });
    await waitForContenders(observer, path, 0);
  });

  test("all semaphore permits of that session are freed, and the limit is never exceeded", async () => {
    const lost = await new Semaphore(client, path, { limit: 3 }).acquire({ permits: 3 });
    const theirs = new Semaphore(observer, path, { limit: 3 });
    const waiting = await queued(observer, `${path}/locks`, () => theirs.acquire({ permits: 3 }));
    await expire();
    const lease = await waiting.lease;
    expect(await count(`${path}/leases`)).toBe(3);
    await eventually(() => lost.signal.aborted);
    expect(lost.signal.reason).toMatchObject(sessionEnded);
    expect(await settledResult(lost.transaction().create(`${path}/late`).commit())).toMatchObject({
      error: { code: "LEASE_LOST" },
    });
    await lost.release();
    await lease.release();
    expect(await count(`${path}/leases`)).toBe(0);
    expect(await observer.exists(`${path}/late`)).toBeUndefined();
  });

  test("the first waiter of a semaphore rejoins at the end of the queue in its next session", async () => {
    const theirs = new Semaphore(observer, path, { limit: 1 });
    const held = await theirs.acquire();
    const first = await queued(observer, `${path}/locks`, () => new Semaphore(client, path, { limit: 1 }).acquire());
    const second = await queued(observer, `${path}/locks`, () => theirs.acquire());
    const old = client.session.id;
    const [before] = await contendersAt(observer, `${path}/locks`);
    await expire();
    await eventually(async () => {
      const contenderNames = await contendersAt(observer, `${path}/locks`);
      return contenderNames.length === 2 && contenderNames[0] !== before;
    });
    expect(await isLive(ensemble, old)).toBe(false);
    await held.release();
    await (await second.lease).release();
    const lease = await first.lease;
    lease.assertHeld();
    await lease.release();
    await waitForContenders(observer, `${path}/locks`, 0);
    expect(await count(`${path}/leases`)).toBe(0);
  });

  test("a multi-lock that holds one lock and waits for another acquires both in its next session", async () => {
    const locks = [`${path}-a`, `${path}-b`] as const;
    const held = await new Mutex(observer, locks[1]).acquire();
    const waiting = await queued(observer, locks[1], () => new MultiLock(client, locks).acquire());
    const [before] = await contendersAt(observer, locks[0]);
    await expire();
    await eventually(async () => {
      const [now] = await contendersAt(observer, locks[0]);
      return now !== undefined && now !== before;
    });
    expect(waiting.isHeld()).toBe(false);
    await held.release();
    const lease = await waiting.lease;
    await lease.transaction().create(`${path}-written`).commit();
    await lease.release();
    expect([await count(locks[0]), await count(locks[1])]).toEqual([0, 0]);
  });

  test("the next holder waits for lockDelayMs, but does not wait after a clean release", async () => {
    const lockDelayMs = 1_500;
    await new Mutex(client, path, { lockDelayMs }).acquire();
    const waiting = await queued(observer, path, () => new Mutex(observer, path, { lockDelayMs }).acquire());
    const before = performance.now();
    await expire();
    const lease = await waiting.lease;
    expect(performance.now() - before).toBeGreaterThanOrEqual(lockDelayMs);
    await lease.release();
    const patient = new Mutex(client, path, { lockDelayMs: 600_000 });
    await (await patient.acquire()).release();
    expect(await left()).toBe(0);
  });
});

describe("lost responses", () => {
  /** Calls `run` and drops the response to one matching request, which the servers still apply. */
  async function losing<T>(match: ReplyMatch, run: () => Promise<T>): Promise<T> {
    const drop = routes.dropReply(match);
    const result = await run();
    await drop.dropped;
    return result;
  }

  const creates = ["create", "create2"] as const;

  test("acquire() of a semaphore takes each permit once if the response to a create is lost", async () => {
    const semaphore = new Semaphore(client, path, { limit: 3 });
    await (await semaphore.acquire()).release();
    const match = { op: creates, path: /\/leases\// };
    const lease = await losing(match, () => semaphore.acquire({ permits: 3 }));
    lease.assertHeld();
    expect(await count(`${path}/leases`)).toBe(3);
    await lease.release();
    await waitForContenders(observer, `${path}/locks`, 0);
    expect(await count(`${path}/leases`)).toBe(0);
  });

  test("downgrade() leaves one reader znode and no writer znode if the response to its create is lost", async () => {
    const writer = await new ReadWriteLock(client, path).write.acquire();
    const next = await queued(observer, path, () => new ReadWriteLock(observer, path).write.acquire());
    const reader = await losing({ op: creates, path: /__READ__/ }, () => writer.downgrade());
    expect((await contendersAt(observer, path)).map((name) => /__(READ|WRIT)__/.exec(name)?.[1])).toEqual([
      "READ",
      "WRIT",
    ]);
    expect(next.isHeld()).toBe(false);
    await reader.release();
    await (await next.lease).release();
  });

  test.each(["to acquire", "to release"])(
    "a lost response to the transaction %s a lock with lockDelayMs does not delay the next holder",
    async (step) => {
      const patient = new Mutex(client, path, { lockDelayMs: 600_000 });
      await (await patient.acquire()).release();
      const match = { op: "multi", path: /\/held$/ } as const;
      if (step === "to acquire") await (await losing(match, () => patient.acquire())).release();
      else {
        const lease = await patient.acquire();
        await losing(match, () => lease.release());
      }
      expect(await left()).toBe(0);
      await (await new Mutex(observer, path, { lockDelayMs: 600_000 }).acquire({ timeoutMs: 60_000 })).release();
    },
  );
});

describe("a reconnect in the same session", () => {
  test("keeps leases held, and waiters acquire the locks that were released during the disconnect", async () => {
    const own: AnyLease[] = [
      await new ReadWriteLock(client, `${path}-rw`).read.acquire(),
      await new Semaphore(client, `${path}-s`, { limit: 2 }).acquire({ permits: 2 }),
      await new MultiLock(client, [`${path}-a`, `${path}-b`]).acquire(),
    ];
    const theirs = [
      await new ReadWriteLock(observer, `${path}-rw2`).write.acquire(),
      await new Semaphore(observer, `${path}-s2`, { limit: 1 }).acquire(),
    ];
    const waiting = [
      await queued(observer, `${path}-rw2`, () => new ReadWriteLock(client, `${path}-rw2`).read.acquire()),
      await queued(observer, `${path}-s2/locks`, () => new Semaphore(client, `${path}-s2`, { limit: 1 }).acquire()),
    ];
    const { id } = client.session;
    routes.mode = "refuse";
    routes.cut();
    await eventually(() => client.state === "suspended");
    for (const lease of theirs) await lease.release();
    routes.mode = "pass";
    for (const { lease } of waiting) await (await lease).release();
    expect(client.session.id).toBe(id);
    for (const lease of own) {
      lease.assertHeld();
      await lease.release();
    }
  });

  test("a semaphore's waiter gets its permit after its server is killed", async () => {
    const held = await new Semaphore(observer, path, { limit: 1 }).acquire();
    const waiting = await queued(observer, `${path}/locks`, () => new Semaphore(client, path, { limit: 1 }).acquire());
    const member = await memberOf(ensemble, client);
    await ensemble.kill(member);
    try {
      await held.release();
      const lease = await waiting.lease;
      lease.assertHeld();
      await lease.release();
      await waitForContenders(observer, `${path}/locks`, 0);
      expect(await count(`${path}/leases`)).toBe(0);
    } finally {
      await ensemble.start(member);
    }
  });
});
