import { Module, type Type } from "@nestjs/common";
import { type NestApplicationContext, NestFactory } from "@nestjs/core";
import { Client, LeaseLostError } from "@quorate/core";
import { pause, untilAborted } from "@quorate/core/internal";
import { Mutex } from "@quorate/lock";
import { currentLease, QuorateModule, RunOnSchedule, WithLock } from "@quorate/nestjs";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";

interface Scenario {
  readonly providers?: Type[];
  readonly start?: (app: NestApplicationContext) => Promise<unknown>;
  /** The time between the start and the call of `close()`. */
  readonly afterMs: number;
  readonly shutdownTimeoutMs?: number;
}

/** @returns how many seconds of virtual time `close()` has taken */
async function secondsToClose(
  signal: string | undefined,
  { providers = [], start, afterMs, shutdownTimeoutMs }: Scenario,
) {
  let seconds = Number.NaN;
  await simulate({ seed: 1 }, async (world) => {
    const { connectString: servers } = world.ensemble();
    @Module({ imports: [QuorateModule.forRoot({ servers, logger: false, shutdownTimeoutMs })], providers })
    class App {}
    const app = (await NestFactory.createApplicationContext(App, { logger: false })) as NestApplicationContext;
    start?.(app).catch(() => {});
    await world.run(afterMs);
    const startedAt = Date.now();
    await app.close(signal);
    seconds = Math.round((Date.now() - startedAt) / 1_000);
    await world.run("1m");
  });
  return seconds;
}

describe.for([
  { signal: "SIGTERM", lastMoment: 25, lastMomentOfMutex: 25 },
  { signal: undefined, lastMoment: 7, lastMomentOfMutex: 2 },
])("close($signal)", ({ signal, lastMoment, lastMomentOfMutex }) => {
  let stops = 0;
  const stopInOneSecond = async (lease = currentLease()): Promise<void> => {
    await untilAborted(lease.signal);
    await pause(1_000);
    lease.assertHeld();
    stops++;
  };
  const expectStops = async (count: number, seconds: number, scenario: Scenario): Promise<void> => {
    stops = 0;
    expect([await secondsToClose(signal, scenario), stops]).toEqual([seconds, count]);
  };

  test("asks the holder of a young mutex with stopOnDrain immediately, and waits for it", () =>
    expectStops(1, 1, {
      start: (app) => new Mutex(app.get(Client), "/room", { stopOnDrain: true }).run(stopInOneSecond),
      afterMs: 1_000,
    }));

  class Importer {
    @WithLock((path: string) => path)
    work(_path: string, callback: () => Promise<void> = stopInOneSecond): Promise<void> {
      return callback();
    }
  }
  const method = { providers: [Importer], start: (app: NestApplicationContext) => app.get(Importer).work("/lock") };

  test("stops a young locked method at the last moment", () =>
    expectStops(1, lastMoment + 1, { ...method, afterMs: 500 }));

  test("stops an old locked method as soon as the waiting calls have had their second", () =>
    expectStops(1, 2, { ...method, afterMs: 60_000 }));

  test("stops an old locked method without a timeout", () =>
    expectStops(1, 2, { ...method, afterMs: 60_000, shutdownTimeoutMs: Number.POSITIVE_INFINITY }));

  test("stops an old callback of the injected client's mutex immediately if nothing else is running", () =>
    expectStops(1, 1, { start: (app) => new Mutex(app.get(Client), "/lock").run(stopInOneSecond), afterMs: 60_000 }));

  test("waits for an old locked method that ignores its signal", () => {
    const finish = async (): Promise<void> => {
      await pause(46_000);
      currentLease().assertHeld();
      stops++;
    };
    return expectStops(1, 6, {
      providers: [Importer],
      start: (app) => app.get(Importer).work("/lock", finish),
      afterMs: 40_000,
    });
  });

  test("stops an old holder of acquire(), and waits for its release", () => {
    const start = async (app: NestApplicationContext): Promise<void> => {
      await using lease = await new Mutex(app.get(Client), "/lock").acquire();
      await stopInOneSecond(lease);
    };
    return expectStops(1, 1, { start, afterMs: 60_000 });
  });

  test("stops a job's locked method that has started after the last moment of a plain close()", () => {
    class Reporter extends Importer {
      @RunOnSchedule("/job", { every: "1s" })
      async report(): Promise<void> {
        await pause(9_000);
        await this.work("/lock");
      }
    }
    return expectStops(1, signal === undefined ? 9 : 26, { providers: [Reporter], afterMs: 2_000 });
  });

  test("stops a young callback of the injected client's mutex at the last moment", () =>
    expectStops(1, lastMomentOfMutex + 1, {
      start: (app) => new Mutex(app.get(Client), "/lock").run(stopInOneSecond),
      afterMs: 500,
    }));

  test("stops a job's old locked method only at the last moment", () => {
    class Reporter extends Importer {
      @RunOnSchedule("/job", { every: "1s" })
      report(): Promise<void> {
        return this.work("/lock");
      }
    }
    return expectStops(1, lastMoment + 1, { providers: [Reporter], afterMs: 60_000 });
  });

  test.for([
    { hookMs: 700, count: 2, seconds: 2 },
    { hookMs: 2_000, count: 4, seconds: 3 },
  ])("restarts retrying lifelong callbacks only during a slow hook: $hookMs ms", ({ hookMs, count, seconds }) => {
    class Database {
      onApplicationShutdown = () => pause(hookMs);
    }
    const work = async (mutex: Mutex): Promise<void> => {
      while ((await mutex.run(stopInOneSecond).catch((error: unknown) => error)) instanceof LeaseLostError);
    };
    const start = (app: NestApplicationContext) =>
      Promise.all(["/a", "/b"].map((path) => work(new Mutex(app.get(Client), path))));
    return expectStops(count, seconds, { providers: [Database], start, afterMs: 60_000 });
  });

  test("grants a hook the lock of a method that has stopped", () => {
    class Flushing extends Importer {
      onApplicationShutdown = () => this.flush();

      @WithLock("/lock")
      async flush(): Promise<void> {
        stops++;
      }
    }
    const start = (app: NestApplicationContext) => app.get(Flushing).work("/lock");
    return expectStops(2, 3, { providers: [Flushing], start, afterMs: 60_000 });
  });
});

test.for([
  { readsSignal: true, expected: { isComplete: false, status: "rejected" } },
  { readsSignal: false, expected: { isComplete: true, status: "fulfilled" } },
])(
  "a locked method is $expected.status in a shutdown if its reentrant helper reads its signal: $readsSignal",
  async ({ readsSignal, expected }) => {
    let rows = 0;
    class Billing {
      @WithLock("/lock")
      async billAll(): Promise<void> {
        for (let batch = 0; batch < 25; batch++) await this.billBatch();
      }

      @WithLock("/lock", { reentrant: true })
      async billBatch(): Promise<void> {
        const isStopped = (): boolean => readsSignal && currentLease().signal.aborted;
        for (let row = 0; row < 10 && !isStopped(); row++, rows++) await pause(200);
      }
    }
    let status: string | undefined;
    const start = async (app: NestApplicationContext): Promise<void> => {
      [{ status }] = await Promise.allSettled([app.get(Billing).billAll()]);
    };
    await secondsToClose("SIGTERM", { providers: [Billing], start, afterMs: 40_500 });
    expect({ isComplete: rows === 250, status }).toEqual(expected);
  },
);
