import { getEventListeners } from "node:events";
import { ConfigWatcher } from "@quorate/config";
import { type Client, connect, wireDriver } from "@quorate/core";
import { drainOf } from "@quorate/core/internal";
import { LeaderLatch } from "@quorate/leader";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { DubboRegistry } from "@quorate/registry/dubbo";
import { runCoordinator, Schedule } from "@quorate/schedule";
import { Shards } from "@quorate/shards";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { describe, expect, test, vi } from "vitest";
import { testLogger } from "../support/logger.ts";
import { sleep } from "../support/sleep.ts";
import { Link } from "../sweep/support/link.ts";
import { inVirtualTime, poll } from "../sweep/support/virtual-time.ts";

// cancellation/cancellation.extended.test.ts checks how each loop ends, and whether its callback keeps the lease.

interface Context {
  readonly server: EmbeddedServer;
  readonly client: Client;
  readonly other: Client;
  /** The client's warnings and errors about the drain. */
  readonly logs: readonly string[];
  /** Cuts the client off, and returns a function that ends the outage. */
  readonly disconnect: () => () => void;
}

/** Runs a test in virtual time, and checks that it leaves no timer. */
function virtual(body: (context: Context) => Promise<void>): () => Promise<void> {
  let server: EmbeddedServer;
  const play = async (): Promise<void> => {
    server = await EmbeddedServer.start({ listen: false });
    const link = new Link(server.transport, () => {});
    const logs: string[] = [];
    const log = (message: string): void => void (message.includes("drain") && logs.push(message));
    const logger = testLogger({ warn: log, error: log });
    const client = await connect(server.connectString, { driver: wireDriver({ transport: link }), logger });
    const other = await connect(server.connectString, { driver: wireDriver({ transport: server.transport }) });
    const route = (transport: Link["route"]): void => {
      link.route = transport;
      link.disconnect();
    };
    const disconnect = (): (() => void) => {
      route(undefined);
      return () => route(server.transport);
    };
    await body({ server, client, other, logs, disconnect });
    await Promise.all([client.close(), other.close()]);
    await server.close();
    // A queue keeps its idle marker for 200 ms.
    await sleep(300);
    expect(vi.getTimerCount()).toBe(0);
  };
  return () => inVirtualTime({ play, describePending: () => "the test", stop: () => void server.close() });
}

/** The virtual time that a call takes, in whole seconds. */
async function secondsOf(call: Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await call;
  return Math.round((performance.now() - startedAt) / 1_000);
}

async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  expect(await poll(condition)).toBe(true);
}

type Loop = (client: Client, work: () => Promise<void>, options?: { signal: AbortSignal }) => Promise<unknown>;

const loops: Readonly<Record<string, Loop>> = {
  "queue.run()": async (client, work, options) => {
    const queue = new Queue(client, "/work");
    await queue.putMany([1, 2]);
    await queue.run(work, options);
  },
  "queue.consume()": async (client, work, options) => {
    const queue = new Queue(client, "/work");
    await queue.putMany([1, 2]);
    for await (const item of queue.consume(options)) await work().then(() => item.ack().catch(() => {}));
  },
  "schedule.run()": (client, work, options) => new Schedule(client, "/work", { every: "1s" }).run(work, options),
  "shards.run()": (client, work, options) => new Shards(client, "/work", { count: 1 }).run(work, options),
  "leaderLatch.run()": (client, work, options) => new LeaderLatch(client, "/work").run(work, options),
  "leaderLatch.terms()": async (client, work, options) => {
    for await (const _ of new LeaderLatch(client, "/work").terms(options)) await work();
  },
};

/** Starts a loop, and resolves when its callback, which takes `durationMs`, has started. */
async function working(loop: Loop, client: Client, durationMs: number) {
  const calls = { started: 0, ended: 0 };
  const running = loop(client, async () => {
    calls.started++;
    await sleep(durationMs);
    calls.ended++;
  });
  await until(() => calls.started > 0);
  return { calls, running };
}

const queueRun = loops["queue.run()"] as Loop;

describe.for(Object.entries(loops))("with %s", ([, loop]) => {
  test(
    "drain() waits for the callback, and the loop resolves without taking more work",
    virtual(async ({ server, client, logs }) => {
      const { calls, running } = await working(loop, client, 5_000);
      expect(await secondsOf(client.drain({ minDurationMs: 20_000 }))).toBeLessThanOrEqual(5);
      expect(calls).toEqual({ started: 1, ended: 1 });
      await expect(running).resolves.toBeUndefined();
      expect(logs).toEqual([]);
      await until(() => server.leaks().ephemerals.length === 0);
    }),
  );

  test(
    "a loop that starts after drain() takes no work, and lets timers run if the caller restarts it",
    virtual(async ({ server, client }) => {
      await client.drain();
      const work = vi.fn(async () => {});
      let hasTimerRun = false;
      setTimeout(() => (hasTimerRun = true), 0);
      await loop(client, work);
      expect({ hasTimerRun, calls: work.mock.calls }).toEqual({ hasTimerRun: true, calls: [] });
      await until(() => server.leaks().ephemerals.length === 0);
    }),
  );

  test(
    "drain() resolves during an outage",
    virtual(async ({ client, disconnect, logs }) => {
      const { running } = await working(loop, client, 3_000);
      disconnect();
      await client.drain();
      await running;
      expect(logs).toEqual([]);
    }),
  );

  test(
    "a loop that has ended leaves no listener, and does not delay drain()",
    virtual(async ({ client }) => {
      const stop = new AbortController();
      await loop(client, async () => stop.abort(), { signal: stop.signal }).catch(() => {});
      expect(getEventListeners(drainOf(client).signal, "abort")).toEqual([]);
      expect(await secondsOf(client.drain())).toBe(0);
    }),
  );
});

test(
  "drain() lets a loop finish that a job has started in the body of a consume() that has ended",
  virtual(async ({ client }) => {
    const [plans, steps] = [new Queue(client, "/plans"), new Queue(client, "/steps")];
    await Promise.all([plans.put(1), steps.putMany([1, 2])]);
    const done = new AbortController();
    let started = 0;
    const step = async (): Promise<void> => {
      if (++started === 2) done.abort();
      await sleep(2_000);
    };
    const running = queueRun(client, async () => {
      let stepping: Promise<void> | undefined;
      for await (const plan of plans.consume()) {
        stepping = steps.run(step, { signal: done.signal });
        await plan.ack();
        break;
      }
      await stepping;
    });
    await until(() => started === 1);
    await client.drain();
    await running;
    expect(started).toBe(2);
  }),
);

test(
  "drain() removes its listeners, and those of the loops, from the callers' signals",
  virtual(async ({ client }) => {
    const { signal } = new AbortController();
    const running = Promise.allSettled(
      [queueRun, loops["leaderLatch.terms()"] as Loop].map((loop) => loop(client, async () => {}, { signal })),
    );
    await sleep(1_000);
    await client.drain({ signal });
    await running;
    expect(getEventListeners(signal, "abort")).toEqual([]);
  }),
);

test(
  "drain() waits for a claimed run of node-cron, and the coordinator leaves later runs to other processes",
  virtual(async ({ client, other }) => {
    const coordinator = runCoordinator(client, "/cron");
    const key = (offsetMs: number): string => `task:${new Date(Date.UTC(2026, 0, 1) + offsetMs).toISOString()}`;
    expect(await coordinator.shouldRun(key(0))).toBe(true);
    const inFlight = coordinator.shouldRun(key(1_000));
    void sleep(3_000).then(() => coordinator.onComplete(key(0)));
    expect(await secondsOf(client.drain())).toBe(3);
    expect([await inFlight, await coordinator.shouldRun(key(2_000))]).toEqual([false, false]);
    expect(await runCoordinator(other, "/cron").shouldRun(key(2_000))).toBe(true);
  }),
);

test(
  "locks, puts, configuration and discovery keep working after drain()",
  virtual(async ({ client, other }) => {
    const config = await ConfigWatcher.open(client, "/config", { default: 1 });
    const service = await new ServiceRegistry(client).discover("orders");
    const lease = await new Mutex(client, "/held").acquire();
    await client.drain();
    lease.assertHeld();
    await new Mutex(client, "/lock").run(() => new Queue(client, "/work").put(1));
    expect(await new Queue(other, "/work").size()).toBe(1);
    await other.create("/config", "2");
    await new ServiceRegistry(other).register(instance);
    await until(() => config.value === 2 && service.instances[0]?.enabled === true);
  }),
);

test(
  "each drain() call has its own timeoutMs, after which it logs the running work and resolves",
  virtual(async ({ client, logs }) => {
    await working(queueRun, client, 30_000);
    const calls = [{ timeoutMs: 2_000 }, {}, { timeoutMs: Number.POSITIVE_INFINITY }].map((each) => client.drain(each));
    expect(await Promise.all(calls.map(secondsOf))).toEqual([2, 25, 30]);
    expect(logs).toEqual([2_000, 25_000].map((ms) => `drain() timed out after ${ms} ms; still running: queue /work`));
  }),
);

test(
  "drain() rejects with ABORTED when its signal aborts, and the drain continues",
  virtual(async ({ client }) => {
    const { calls, running } = await working(queueRun, client, 1_000);
    const stop = new AbortController();
    const draining = client.drain({ signal: stop.signal });
    stop.abort();
    await expect(draining).rejects.toMatchObject({ code: "ABORTED" });
    await running;
    expect(calls).toEqual({ started: 1, ended: 1 });
  }),
);

test(
  "drain() resolves when the client closes, and immediately afterwards",
  virtual(async ({ client, logs }) => {
    await new ServiceRegistry(client).register(instance);
    const { running } = await working(queueRun, client, 5_000);
    const draining = client.drain({ minDurationMs: 20_000 });
    void client.close();
    expect([await secondsOf(draining), await secondsOf(client.drain({ minDurationMs: 20_000 }))]).toEqual([0, 0]);
    await running;
    expect(logs).toEqual([]);
  }),
);

test(
  "drain() rejects an invalid option without stopping the loops",
  virtual(async ({ client }) => {
    for (const options of [{ timeoutMs: -1 }, { minDurationMs: Number.NaN }, { minDuration: 1 }, null]) {
      await expect(client.drain(options as object)).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
    }
    expect(await new LeaderLatch(client, "/work").run(() => "led")).toBe("led");
  }),
);

test(
  "drain() stops a loop on a wrapper of the client",
  virtual(async ({ client }) => {
    const wrapper = new Proxy(client, {
      get(target, key) {
        const member: unknown = Reflect.get(target, key);
        return typeof member === "function" ? member.bind(target) : member;
      },
    });
    const { calls } = await working(queueRun, wrapper, 1_000);
    await client.drain();
    expect(calls).toEqual({ started: 1, ended: 1 });
  }),
);

const instance = { name: "orders", address: "10.0.0.1", port: 1 };

describe.for([ServiceRegistry, DubboRegistry].map((Registry) => ({ name: Registry.name, Registry })))(
  "with a registration of $name",
  ({ Registry }) => {
    const register = (client: Client, options = {}) => new Registry(client).register({ ...instance, ...options });

    /** Whether each entry on the server is enabled. */
    const entries = (server: EmbeddedServer): boolean[] =>
      server
        .snapshot()
        .znodes.filter(({ lifetime }) => lifetime.kind === "ephemeral")
        .map(
          ({ path, data }) => !/enabled(%3D|":)false/.test(`${path} ${Buffer.from(data ?? "", "base64").toString()}`),
        );

    test(
      "drain() disables the entry, and counts minDurationMs from the first call",
      virtual(async ({ server, client }) => {
        await register(client);
        expect(entries(server)).toEqual([true]);
        expect(await secondsOf(client.drain())).toBe(0);
        expect(entries(server)).toEqual([false]);
        await sleep(2_000);
        expect(await secondsOf(client.drain({ minDurationMs: 5_000 }))).toBe(3);
        expect(await secondsOf(client.drain({ minDurationMs: 60_000, timeoutMs: 1_000 }))).toBe(1);
      }),
    );

    test(
      "drain() ignores minDurationMs if the registration was closed before",
      virtual(async ({ client }) => {
        await (await register(client)).close();
        expect(getEventListeners(drainOf(client).signal, "abort")).toEqual([]);
        expect(await secondsOf(client.drain({ minDurationMs: 5_000 }))).toBe(0);
      }),
    );

    test(
      "the entry stays disabled after update({ enabled: true }) and in a new session",
      virtual(async ({ server, client }) => {
        const registration = await register(client);
        await client.drain();
        await registration.update({ enabled: true });
        expect(entries(server)).toEqual([false]);
        server.expireSession(client.session.id);
        await until(() => entries(server).length > 0);
        expect(entries(server)).toEqual([false]);
      }),
    );

    test(
      "register() creates a disabled entry after drain()",
      virtual(async ({ server, client }) => {
        await client.drain();
        await register(client);
        expect(entries(server)).toEqual([false]);
      }),
    );

    test(
      "drain() disables an entry whose register() is in flight",
      virtual(async ({ server, client }) => {
        const registering = register(client, { healthCheck: () => sleep(1_000).then(() => true) });
        await sleep(100);
        await client.drain();
        expect(entries(server)).toEqual([false]);
        await registering;
      }),
    );

    test(
      "drain() waits at most a second for a register() whose health check hangs",
      virtual(async ({ client, logs }) => {
        const healthCheck = { check: () => new Promise<boolean>(() => {}), timeoutMs: 60_000 };
        register(client, { healthCheck }).catch(() => {});
        await sleep(100);
        expect([await secondsOf(client.drain()), logs]).toEqual([1, []]);
        expect(await secondsOf(client.drain({ minDurationMs: 5_000 }))).toBe(4);
      }),
    );

    test(
      "drain() waits at most a second for a register() during an outage, and the entry is never enabled",
      virtual(async ({ server, client, disconnect, logs }) => {
        const reconnect = disconnect();
        const registering = register(client);
        await sleep(100);
        expect([await secondsOf(client.drain()), logs]).toEqual([1, []]);
        reconnect();
        await registering;
        expect(entries(server)).toEqual([false]);
      }),
    );

    test(
      "drain() resolves during an outage when the session ends, and the next session's entry is disabled",
      virtual(async ({ server, client, disconnect, logs }) => {
        await register(client);
        const reconnect = disconnect();
        await client.drain();
        expect(logs).toEqual([]);
        await until(() => entries(server).length === 0);
        reconnect();
        await until(() => entries(server).length > 0);
        expect(entries(server)).toEqual([false]);
      }),
    );

    test(
      "drain() does not wait for an entry whose health check fails",
      virtual(async ({ client, logs }) => {
        await register(client, { healthCheck: () => false });
        expect(await secondsOf(client.drain())).toBe(0);
        expect(logs).toEqual([]);
      }),
    );
  },
);
