import { getEventListeners } from "node:events";
import { type Client, connect, type Lease } from "@quorate/core";
import { drainOf, untilAborted } from "@quorate/core/internal";
import { Mutex, type MutexOptions } from "@quorate/lock";
import { Queue } from "@quorate/sync";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import { sleep } from "../../support/sleep.ts";
import { runs } from "../support/runs.ts";

type Ensemble = ReturnType<World["ensemble"]>;

function withClients(body: (one: Client, two: Client, ensemble: Ensemble) => Promise<void>): Promise<void> {
  return simulate(runs(1), async (world) => {
    const ensemble = world.ensemble();
    const open = () => connect(ensemble.connectString, { logger: false });
    await body(await open(), await open(), ensemble);
  });
}

/** In virtual time. */
async function secondsFor(call: Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await call;
  return Math.round((performance.now() - startedAt) / 1_000);
}

const errorOf = (call: Promise<unknown>): Promise<unknown> => call.catch((error: unknown) => error);

/** Takes 2 s to save after it is asked to stop. */
async function saveOnRequest(lease: Lease, saved: () => unknown = () => {}): Promise<void> {
  await untilAborted(lease.signal);
  await sleep(2_000);
  lease.assertHeld();
  saved();
}

const variants: MutexOptions[] = [{}, { reentrant: true }, { handOffs: 4 }, { lockDelayMs: 5_000 }];

describe.for(variants)("a mutex with stopOnDrain and %o", (options) => {
  const owner = (client: Client): Mutex => new Mutex(client, "/room", { ...options, stopOnDrain: true });

  test.for([
    { call: "drain", runTimeoutMs: undefined },
    { call: "drain", runTimeoutMs: 60_000 },
    { call: "shutdown", runTimeoutMs: undefined },
  ] as const)("asks its holder to stop, and $call() waits for the release: $runTimeoutMs", ({ call, runTimeoutMs }) =>
    withClients(async (one, two) => {
      const events: string[] = [];
      const mutex = owner(one);
      const running = errorOf(mutex.run((lease) => saveOnRequest(lease, () => events.push("saved")), { runTimeoutMs }));
      await sleep(1_000);
      const own = errorOf(mutex.acquire());
      const next = owner(two).run(() => events.push("next"));
      await sleep(1_000);
      expect(await secondsFor(one[call]())).toBe(2);
      await one.close();
      // After a release, there is no lock delay.
      expect(await secondsFor(next)).toBe(0);
      expect(events).toEqual(["saved", "next"]);
      expect(await running).toMatchObject({ code: "LEASE_LOST", reason: "released" });
      expect(await own).toMatchObject({ code: "ABORTED" });
    }),
  );

  test("makes drain() wait until the servers have deleted the holder's znode", () =>
    withClients(async (one, _two, ensemble) => {
      const lease = await owner(one).acquire();
      for (const id of [1, 2, 3]) ensemble.pause(id);
      const draining = secondsFor(one.drain());
      void lease.release();
      await sleep(2_000);
      for (const id of [1, 2, 3]) ensemble.resume(id);
      expect(await draining).toBe(2);
    }));

  test("leaves drain() nothing to wait for after a release, a revocation, a failed call or a loss", () =>
    withClients(async (one, two, ensemble) => {
      const released = await owner(one).acquire();
      expect(await owner(one).tryAcquire()).toBeUndefined();
      await expect(owner(one).acquire({ timeoutMs: 100 })).rejects.toMatchObject({ code: "TIMEOUT" });
      expect(await owner(one).queue()).toEqual([]);
      await released.release();
      await owner(one).acquire({ onRevoke: (lease) => lease.release() });
      await owner(two).revoke();
      const lost = await owner(one).acquire();
      ensemble.delete("/room");
      await untilAborted(lost.signal);
      expect(getEventListeners(drainOf(one).signal, "abort")).toEqual([]);
      expect(await secondsFor(one.drain())).toBe(0);
      expect(released.signal.aborted).toBe(false);
    }));

  test("rejects a waiting call in a drain during an outage, after 500 ms for its cleanup", () =>
    withClients(async (one, two, ensemble) => {
      await owner(two).acquire();
      const waiting = errorOf(owner(one).acquire());
      await sleep(1_000);
      for (const id of [1, 2, 3]) ensemble.pause(id);
      void one.drain();
      expect(await Promise.race([waiting, sleep(400)])).toBeUndefined();
      expect(await Promise.race([waiting, sleep(200)])).toMatchObject({ code: "ABORTED" });
    }));

  test("rejects waiting and later calls in a drain, and leaves no contender", () =>
    withClients(async (one, two) => {
      const lease = await owner(two).acquire();
      const waiting = owner(one)
        .acquire()
        .catch((error: unknown) => error);
      await sleep(1_000);
      await one.drain();
      expect(await waiting).toMatchObject({ code: "ABORTED" });
      expect(await owner(one).queue()).toEqual([]);
      await lease.release();
      await expect(owner(one).tryAcquire()).rejects.toMatchObject({ code: "ABORTED" });
      await expect(owner(one).acquire({ timeoutMs: 0 })).rejects.toMatchObject({ code: "ABORTED" });
      await sleep(1_000);
      expect(await owner(two).holder()).toBeUndefined();
    }));

  test("gives no call a lease with a live signal, whenever the drain begins", async () => {
    for (let delayMs = 0; delayMs < 12; delayMs += 2) {
      await withClients(async (one, two) => {
        const trying = owner(one)
          .tryAcquire()
          .catch(() => undefined);
        await sleep(delayMs);
        void one.drain();
        const lease = await trying;
        await sleep(1_000);
        if (lease === undefined) expect(await owner(two).holder()).toBeUndefined();
        else expect(lease.signal.aborted).toBe(true);
      });
    }
  });
});

test("a shutdown waits for the holder of a mutex with stopOnDrain that a much earlier drain has asked", () =>
  withClients(async (one) => {
    const running = new Mutex(one, "/room", { stopOnDrain: true }).run(() => sleep(70_000).then(() => "done"));
    await sleep(1_000);
    await one.drain();
    await sleep(60_000);
    await one.shutdown();
    expect(await running).toBe("done");
  }));

test("the stopping holder of a mutex with stopOnDrain can make a reentrant last write", () =>
  withClients(async (one) => {
    const mutex = new Mutex(one, "/room", { stopOnDrain: true, reentrant: true });
    let written: unknown;
    const running = mutex.run(async (lease) => {
      await untilAborted(lease.signal);
      written = await mutex.run(() => "written");
    });
    running.catch(() => {});
    await sleep(1_000);
    await one.shutdown();
    expect(written).toBe("written");
  }));

test("a mutex with stopOnDrain lets timers run if its caller retries during a drain", () =>
  withClients(async (one) => {
    await one.drain();
    let hasFired = false;
    setTimeout(() => (hasFired = true), 1);
    const mutex = new Mutex(one, "/room", { stopOnDrain: true });
    for (let tries = 0; tries < 100; tries++) await errorOf(mutex.tryAcquire());
    expect(hasFired).toBe(true);
  }));

test("a mutex with stopOnDrain also stops inside a running job, and an ordinary mutex does not", () =>
  withClients(async (one) => {
    const queue = new Queue(one, "/jobs");
    await queue.put("job");
    let aborted: boolean[] = [];
    await queue.run(async () => {
      await using owned = await new Mutex(one, "/room", { stopOnDrain: true }).acquire();
      await using ordinary = await new Mutex(one, "/other", { stopOnDrain: false }).acquire();
      void one.drain();
      aborted = [owned.signal.aborted, ordinary.signal.aborted];
    });
    expect(aborted).toEqual([true, false]);
  }));

test("a nested call rejects after onRevoke has released the lock of a holder that was asked to stop", () =>
  withClients(async (one, two) => {
    const mutex = new Mutex(one, "/room", { reentrant: true });
    let revoked: Lease | undefined;
    let nested: unknown;
    const work = async ({ signal }: Lease): Promise<void> => {
      await untilAborted(signal);
      await revoked?.release();
      nested = await errorOf(mutex.run(() => "acquired again"));
    };
    const running = errorOf(mutex.run(work, { onRevoke: (lease) => (revoked = lease) }));
    await sleep(60_000);
    await new Mutex(two, "/room").revoke();
    await sleep(1_000);
    await Promise.all([one.shutdown(), running]);
    expect(nested).toMatchObject({ code: "LEASE_LOST" });
  }));

test("a mutex with stopOnDrain rejects with CLOSED after a shutdown, so that a retry loop ends", () =>
  withClients(async (one) => {
    await one.shutdown();
    await expect(new Mutex(one, "/room", { stopOnDrain: true }).acquire()).rejects.toMatchObject({ code: "CLOSED" });
  }));
