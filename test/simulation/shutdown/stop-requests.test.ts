import { createServer } from "node:http";
import { type Client, connect, type HttpApp, type Lease, LeaseLostError } from "@quorate/core";
import { untilAborted } from "@quorate/core/internal";
import { MultiLock, Mutex, ReadWriteLock, runAsOwner, Semaphore } from "@quorate/lock";
import { readSchedule, Schedule } from "@quorate/schedule";
import { Queue } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import { type AnyLease } from "../../support/any-lease.ts";
import { sleep } from "../../support/sleep.ts";
import { type AnyLock } from "../support/lock-kinds.ts";

/** Runs `body` with two clients, in virtual time. */
async function withClients(body: (one: Client, two: Client) => Promise<void>): Promise<void> {
  await simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    await using one = await connect(connectString, { logger: false });
    await using two = await connect(connectString, { logger: false });
    await body(one, two);
  });
}

const jobs: Record<string, (client: Client, job: () => Promise<void>) => Promise<void>> = {
  "a queue's job": async (client, job) => {
    const queue = new Queue(client, "/jobs");
    await queue.put("job");
    await queue.run(job);
  },
  "a scheduled run": (client, job) => new Schedule(client, "/jobs", { every: "10m" }).run(job),
};

describe.for(Object.entries(jobs))("shutdown() lets %s that holds an old lock finish", ([, run]) => {
  test.for([
    { remainingMs: 24_900, timeoutMs: undefined },
    { remainingMs: 120_000, timeoutMs: Number.POSITIVE_INFINITY },
  ])("in $remainingMs ms with timeoutMs $timeoutMs", ({ remainingMs, timeoutMs }) =>
    withClients(async (one) => {
      const events: string[] = [];
      let stopping: Promise<void> | undefined;
      await run(one, async () => {
        await new Mutex(one, "/a").run(async ({ signal }) => {
          await sleep(40_000);
          stopping = one.shutdown({ timeoutMs });
          await sleep(remainingMs);
          signal.throwIfAborted();
        });
        events.push("finished");
      });
      await stopping;
      expect(events).toEqual(["finished"]);
    }),
  );
});

test("shutdown() stops a callback that has got its lock during the call, before the next holder starts", () =>
  withClients(async (one, two) => {
    const events: string[] = [];
    const previous = await new Mutex(two, "/a").acquire();
    const standby = new Mutex(one, "/a").run(async ({ signal }) => {
      await untilAborted(signal);
      // The last step is not asked to stop as well.
      events.push(
        await new Mutex(one, "/state").run((state) => sleep(1_000).then(() => `saved: ${!state.signal.aborted}`)),
      );
    });
    const outcome = standby.catch((error: unknown) => error);
    const request = new Mutex(one, "/b").run(() => sleep(3_000));
    await sleep(1_000);
    const next = new Mutex(two, "/a").run(() => events.push("next"));
    await Promise.all([one.shutdown(), previous.release(), request, next]);
    expect(events).toEqual(["saved: true", "next"]);
    expect(await outcome).toMatchObject({ code: "LEASE_LOST" });
  }));

type WorkerLock = { run(callback: (lease: Lease) => Promise<void>): Promise<void> };

test.for<[string, (client: Client, index: number) => WorkerLock, boolean]>([
  ["one semaphore", (client) => new Semaphore(client, "/slots", { limit: 8 }), false],
  ["their own mutexes", (client, index) => new Mutex(client, `/worker-${index}`, { reentrant: true }), true],
  ["one read lock", (client) => new ReadWriteLock(client, "/data", { reentrant: true }).read, true],
])("shutdown() does not restart lifelong workers on %s that retry after LEASE_LOST", ([, create, isReentrant]) =>
  withClients(async (one) => {
    const events: string[] = [];
    const workers = [300, 1_100].map(async (stopMs, index) => {
      const lock = create(one, index);
      const work = async ({ signal }: Lease): Promise<void> => {
        events.push("starts");
        await untilAborted(signal);
        await sleep(stopMs);
        if (isReentrant) await lock.run(() => sleep(10));
        events.push("stops");
      };
      for (;;) {
        const error = await lock.run(work).catch((each: unknown) => each);
        if (!(error instanceof LeaseLostError)) return error;
      }
    });
    await sleep(60_000);
    expect(await Promise.race([one.shutdown(), sleep(1_500).then(() => "waiting")])).toBeUndefined();
    expect(events).toEqual(["starts", "starts", "stops", "stops"]);
    expect(await Promise.all(workers)).toMatchObject([{ code: "CLOSED" }, { code: "CLOSED" }]);
  }),
);

type Run = AnyLock["run"];

function reenter(lock: AnyLock, options: object = {}): [Run, Run] {
  return [(callback) => lock.run(callback, options), (callback) => lock.run(callback)];
}

/** The helper takes the lock with `acquire()`, so only the job's `run()` can report that it was cut short. */
function reenterByAcquire(lock: AnyLock, options: object = {}): [Run, Run] {
  const helper: Run = async (callback) => {
    await using lease = await lock.acquire();
    return await callback(lease);
  };
  return [(callback) => lock.run(callback, options), helper];
}

function reentrantMutex(client: Client, handOffs?: number): Mutex {
  return new Mutex(client, "/a", { reentrant: true, handOffs });
}

describe.for<[string, (client: Client) => [job: Run, helper: Run]]>([
  ["a reentrant mutex", (client) => reenter(reentrantMutex(client))],
  ["a reentrant mutex with handOffs", (client) => reenter(reentrantMutex(client, 10))],
  ["a reentrant mutex with runTimeoutMs", (client) => reenter(reentrantMutex(client), { runTimeoutMs: 600_000 })],
  ["a reentrant mutex with onRevoke", (client) => reenter(reentrantMutex(client), { onRevoke: () => {} })],
  ["a reentrant mutex with acquire()", (client) => reenterByAcquire(reentrantMutex(client))],
  [
    "a reentrant mutex with acquire() and runTimeoutMs",
    (client) => reenterByAcquire(reentrantMutex(client), { runTimeoutMs: 600_000 }),
  ],
  ["a write lock", (client) => reenter(new ReadWriteLock(client, "/a", { reentrant: true }).write)],
  [
    "a write lock with acquire() and runTimeoutMs",
    (client) => reenterByAcquire(new ReadWriteLock(client, "/a", { reentrant: true }).write, { runTimeoutMs: 600_000 }),
  ],
  ["a read lock with acquire()", (client) => reenterByAcquire(new ReadWriteLock(client, "/a").read)],
  [
    "a write lock with an owner, and downgrades it",
    (client) => {
      const { write } = new ReadWriteLock(client, "/a");
      const helper: Run = (callback) =>
        runAsOwner("job", async () => {
          await using lease = await (await write.acquire()).downgrade();
          return await callback(lease);
        });
      return [(callback) => write.run(callback, { owner: "job" }), helper];
    },
  ],
  ["a read lock", (client) => reenter(new ReadWriteLock(client, "/a").read)],
  [
    "a reentrant mutex inside a multi-lock",
    (client) => {
      const [job, helper] = reenter(reentrantMutex(client));
      return [(callback) => new MultiLock(client, ["/b", "/c"]).run(() => job(callback)), helper];
    },
  ],
])("in a shutdown, a job whose helper reenters %s", ([, create]) => {
  /** Runs 25 batches of 2 s, and begins a shutdown meanwhile. */
  async function runJob(client: Client, afterMs: number, isStopped: (lease: AnyLease) => boolean) {
    const [job, helper] = create(client);
    let rows = 0;
    const batch = async (lease: AnyLease): Promise<void> => {
      for (let row = 0; row < 10 && !isStopped(lease); row++, rows++) await sleep(200);
    };
    const running = job(async () => {
      for (let count = 0; count < 25; count++) await helper(batch);
    });
    const [{ status }] = await Promise.allSettled([running, sleep(afterMs).then(() => client.shutdown())]);
    return { status, isComplete: rows === 250 };
  }

  test.for([40_500, 23_500])("resolves only if the helper has done all its work, after %i ms", (afterMs) =>
    withClients(async (one) => {
      const { status, isComplete } = await runJob(one, afterMs, ({ signal }) => signal.aborted);
      expect(status).toBe(isComplete ? "fulfilled" : "rejected");
    }),
  );

  test("resolves if the helper ignores its signal", () =>
    withClients(async (one) => {
      expect(await runJob(one, 40_500, () => false)).toEqual({ status: "fulfilled", isComplete: true });
    }));

  test("resolves if the helper has read its signal, but has returned before the shutdown", () =>
    withClients(async (one) => {
      const [job, helper] = create(one);
      const running = job(async () => {
        await helper(async ({ signal }) => signal.throwIfAborted());
        await sleep(45_000);
      });
      const [{ status }] = await Promise.allSettled([running, sleep(40_000).then(() => one.shutdown())]);
      expect(status).toBe("fulfilled");
    }));

  test("can be stopped by a close hook if only a helper that has returned has read the signal", () =>
    withClients(async (one) => {
      const [job, helper] = create(one);
      const stop = new AbortController();
      const running = job(async () => {
        await helper(async ({ signal }) => signal.throwIfAborted());
        await untilAborted(stop.signal);
      });
      await sleep(60_000);
      const stopping = one.shutdown({ httpServers: [appWith(async () => stop.abort())] });
      expect(await Promise.race([stopping, sleep(2_000).then(() => "waiting")])).toBeUndefined();
      await running;
    }));
});

test("a reentrant call resolves in a shutdown if only a later call of its owner has read the signal", () =>
  withClients(async (one) => {
    const mutex = reentrantMutex(one);
    let siblings: PromiseSettledResult<unknown>[] = [];
    const running = mutex.run(async () => {
      await sleep(60_100);
      siblings = await Promise.allSettled([mutex.run(() => sleep(1_000)), mutex.run(worker(async () => {}))]);
    });
    await Promise.allSettled([running, sleep(60_000).then(() => one.shutdown())]);
    expect(siblings.map(({ status }) => status)).toEqual(["fulfilled", "rejected"]);
  }));

test("a nested lease that was released before a shutdown does not count when it is disposed of after it", () =>
  withClients(async (one) => {
    const mutex = reentrantMutex(one);
    const running = mutex.run(async () => {
      await using nested = await mutex.acquire();
      nested.signal.throwIfAborted();
      await nested.release();
      await sleep(45_000);
    });
    const [{ status }] = await Promise.allSettled([running, sleep(40_000).then(() => one.shutdown())]);
    expect(status).toBe("fulfilled");
  }));

test("the close hooks wait for a job whose reentrant helper is stopping", () =>
  withClients(async (one) => {
    const events: string[] = [];
    const mutex = reentrantMutex(one);
    const batch = async ({ signal }: Lease): Promise<void> => {
      await Promise.race([sleep(2_000), untilAborted(signal)]);
      if (signal.aborted) await sleep(500).then(() => events.push("saved"));
    };
    const running = mutex.run(async () => {
      for (;;) await mutex.run(batch);
    });
    const httpServers = [appWith(async () => events.push("hook"))];
    await Promise.allSettled([running, sleep(61_000).then(() => one.shutdown({ httpServers }))]);
    expect(events).toEqual(["saved", "hook"]);
  }));

test("a reentrant last write resolves in a shutdown if only its caller reads the signal", () =>
  withClients(async (one) => {
    const mutex = reentrantMutex(one);
    let saved: string | undefined;
    const running = mutex.run(async (lease) => {
      await untilAborted(lease.signal);
      const saving = mutex.run(() => sleep(100).then(() => "saved"));
      await sleep(50);
      saved = lease.signal.aborted ? await saving : undefined;
    });
    const [job] = await Promise.allSettled([running, sleep(60_000).then(() => one.shutdown())]);
    expect([job.status, saved]).toEqual(["rejected", "saved"]);
  }));

/** A callback that runs until it is asked to stop, and then takes its last step. */
const worker =
  (lastStep: () => Promise<unknown>) =>
  async ({ signal }: Lease): Promise<void> => {
    await untilAborted(signal);
    await lastStep();
  };

test("a stopping callback does not get a second lock whose own lifelong holder has stopped", () =>
  withClients(async (one) => {
    const { read } = new ReadWriteLock(one, "/data");
    const save = () => sleep(200).then(() => read.run(() => {}));
    const stopped = Promise.allSettled([read.run(worker(async () => {})), new Mutex(one, "/b").run(worker(save))]);
    await sleep(60_000);
    await one.shutdown();
    expect(await stopped).toMatchObject([{ reason: { code: "LEASE_LOST" } }, { reason: { code: "CLOSED" } }]);
  }));

test("a callback's last step runs again if the last moment has stopped a short run of it", () =>
  withClients(async (one) => {
    const saves: boolean[] = [];
    const save = () =>
      new Mutex(one, "/checkpoint").run(({ signal }) => sleep(400).then(() => saves.push(!signal.aborted)));
    const running = new Mutex(one, "/a").run(async ({ signal }) => {
      await Promise.race([sleep(25_800), untilAborted(signal)]);
      await save().catch(save);
    });
    await sleep(1_000);
    await Promise.allSettled([one.shutdown(), running]);
    expect(saves).toEqual([false, true]);
  }));

test("the last moment asks a callback that has got its lock while another one was stopping", () =>
  withClients(async (one) => {
    const events: string[] = [];
    const lifelong = new Mutex(one, "/a").run(worker(() => sleep(8_000)));
    await sleep(60_000);
    const request = new Mutex(one, "/request").run(() => sleep(20_000));
    const late = sleep(21_000).then(() => new Mutex(one, "/b").run(worker(async () => events.push("asked"))));
    const ended = Promise.allSettled([lifelong, request, late]);
    await sleep(100);
    void one.shutdown();
    await sleep(25_500);
    expect(events).toEqual(["asked"]);
    await Promise.all([ended, one.closed]);
  }));

/** An application whose `hook` runs after its server has closed, as Fastify's `onClose` does. */
function appWith(hook: () => Promise<unknown>, lastRequest: () => void = () => {}): HttpApp {
  const server = createServer();
  const close = async (): Promise<void> => {
    lastRequest();
    await new Promise((closed) => server.close(closed));
    await hook();
  };
  return { server, close };
}

test.for([undefined, Number.POSITIVE_INFINITY])(
  "shutdown() stops a lifelong callback before the close hooks, with timeoutMs %s",
  (timeoutMs) =>
    withClients(async (one) => {
      const events: string[] = [];
      const running = new Mutex(one, "/a").run(worker(() => sleep(3_000).then(() => events.push("stopped"))));
      const stopped = running.catch(() => {});
      await sleep(60_000);
      const httpServers = [appWith(() => Promise.race([stopped, sleep(60_000)]).then(() => events.push("hook")))];
      const stopping = one.shutdown({ httpServers, timeoutMs });
      expect(await Promise.race([stopping, sleep(4_000).then(() => "waiting")])).toBeUndefined();
      expect(events).toEqual(["stopped", "hook"]);
    }),
);

test("a close hook can stop and await a worker that has retried after LEASE_LOST", () =>
  withClients(async (one) => {
    let isStopping = false;
    const loop = async (): Promise<void> => {
      const work = async ({ signal }: Lease): Promise<void> => {
        while (!isStopping && !signal.aborted) await sleep(100);
      };
      for (;;) {
        await new Mutex(one, "/a").run(work).catch(() => {});
        if (isStopping) return;
      }
    };
    const running = loop();
    await sleep(60_000);
    const hook = async (): Promise<void> => {
      await sleep(50);
      isStopping = true;
      await Promise.race([running, sleep(60_000)]);
    };
    const stopping = one.shutdown({ httpServers: [appWith(hook)], timeoutMs: Number.POSITIVE_INFINITY });
    expect(await Promise.race([stopping, sleep(4_000).then(() => "waiting")])).toBeUndefined();
  }));

test("the close hooks wait for a lock that the last request was still acquiring", () =>
  withClients(async (one) => {
    const events: string[] = [];
    const startJob = (): void => void new Mutex(one, "/a").run(() => sleep(500).then(() => events.push("job")));
    await one.shutdown({ httpServers: [appWith(async () => events.push("hook"), startJob)] });
    expect(events).toEqual(["job", "hook"]);
  }));

test("a scheduled run that stops on its caller's signal after the drain has begun is interrupted", () =>
  withClients(async (one, two) => {
    const stop = new AbortController();
    const job = async (): Promise<void> => {
      void one.drain();
      await sleep(10);
      stop.abort("SIGTERM");
      stop.signal.throwIfAborted();
    };
    await new Schedule(one, "/job", { every: "10m" }).run(job, { signal: stop.signal });
    expect((await readSchedule(two, "/job"))?.history).toMatchObject([{ outcome: "interrupted" }]);
  }));
