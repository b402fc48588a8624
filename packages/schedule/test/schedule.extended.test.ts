import { type Client, connect } from "@quorate/core";
import { type SimulatedProcess, simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, expectTypeOf, it, test, vi } from "vitest";
import { failureOf } from "../../../test/support/failures.ts";
import { sleep } from "../../../test/support/sleep.ts";
import { type RunRecord, readSchedule, Schedule, type ScheduledRun, type ScheduleOptions } from "../src/index.ts";

const path = "/schedules/report";
const minuteMs = 60_000;

type Work = (run: ScheduledRun) => unknown;

/** Several processes and one server in virtual time, which starts at the beginning of 2026. */
class Fleet {
  /** The process and the scheduled time of each run, such as `a 10:05`, in start order. */
  readonly ran: string[] = [];
  readonly world: World;
  readonly #servers: string;
  readonly #beganAt = Date.now();

  constructor(world: World) {
    this.world = world;
    this.#servers = world.ensemble({ members: 1 }).connectString;
  }

  /** @param aheadMs how far the process's clock is ahead of the others */
  process(name: string, options: ScheduleOptions, work: Work = () => {}, aheadMs = 0): SimulatedProcess {
    const process = this.world.process(name, async () => {
      await sleep(aheadMs);
      await using client = await connect(this.#servers);
      await new Schedule(client, path, { id: name, ...options }).run(async (run) => {
        this.ran.push(`${name} ${timeOf(run.at)}`);
        await work(run);
      });
    });
    // Running the clock this fast for one millisecond puts it ahead by `aheadMs`.
    process.setClockRate(1 + aheadMs);
    this.world.at(this.world.now + 1, () => process.setClockRate(1));
    return process;
  }

  /** The true time. */
  get now(): number {
    return this.#beganAt + this.world.now;
  }

  /** Runs a function with a new client in its own process. */
  async query<T>(action: (client: Client) => Promise<T>): Promise<T> {
    const results: T[] = [];
    this.world.process("reader", async () => {
      await using client = await connect(this.#servers);
      results.push(await action(client));
    });
    while (results.length === 0) await this.world.run("1s");
    return results[0] as T;
  }

  /** The history, oldest first, with entries such as `10:05 done by a`. */
  async history(): Promise<string[]> {
    const { history = [] } = (await this.query((client) => readSchedule(client, path))) ?? {};
    return history.toReversed().map(({ at, outcome, by }) => `${timeOf(at)} ${outcome} by ${by}`);
  }
}

function timeOf(at: Date): string {
  return at.toISOString().slice(11, 16);
}

function inFleet(title: string, play: (fleet: Fleet) => Promise<void>): void {
  it(title, () => simulate({ runs: 1 }, (world) => play(new Fleet(world))));
}

describe("Schedule with several processes", () => {
  inFleet("executes each run once and rotates between the processes", async (fleet) => {
    for (const name of ["a", "b", "c"]) fleet.process(name, { every: "1m" });
    await fleet.world.run("6.5m");
    expect(fleet.ran.map((run) => run.slice(2))).toEqual(["00:01", "00:02", "00:03", "00:04", "00:05", "00:06"]);
    expect(new Set(fleet.ran.slice(0, 3).map((run) => run.slice(0, 1))).size).toBe(3);
    expect(await fleet.history()).toEqual(fleet.ran.map((run) => `${run.slice(2)} done by ${run.slice(0, 1)}`));
  });

  inFleet("executes each run once and on time when the local clocks are minutes off", async (fleet) => {
    const lateMs: number[] = [];
    const work = ({ at }: ScheduledRun): void => void lateMs.push(fleet.now - at.getTime());
    fleet.process("a", { every: "1m" }, work);
    fleet.process("b", { every: "1m" }, work, 5 * minuteMs);
    fleet.process("c", { every: "1m" }, work, 12 * minuteMs);
    await fleet.world.run("6.5m");
    expect(fleet.ran.map((run) => run.slice(2))).toEqual(["00:01", "00:02", "00:03", "00:04", "00:05", "00:06"]);
    expect(new Set(fleet.ran.map((run) => run.slice(0, 1))).size).toBe(3);
    expect(Math.min(...lateMs)).toBeGreaterThanOrEqual(0);
    expect(Math.max(...lateMs)).toBeLessThan(1_000);
  });

  inFleet("continues on a new process after the only one dies", async (fleet) => {
    const first = fleet.process("a", { every: "1m" });
    fleet.world.at("90s", () => {
      first.kill();
      fleet.process("b", { every: "1m" });
    });
    await fleet.world.run("3.5m");
    expect(fleet.ran).toEqual(["a 00:01", "b 00:02", "b 00:03"]);
  });
});

describe("Schedule after a period with no process", () => {
  it.each([
    ["none", ["00:02 skipped", "00:03 skipped", "00:04 skipped", "00:05 done"]],
    ["latest", ["00:02 skipped", "00:03 skipped", "00:04 done", "00:05 done"]],
    ["all", ["00:02 done", "00:03 done", "00:04 done", "00:05 done"]],
  ] as const)("handles the missed runs according to catchUp %s", (catchUp, outcomes) =>
    simulate({ runs: 3 }, async (world) => {
      const fleet = new Fleet(world);
      const first = fleet.process("a", { every: "1m", catchUp });
      world.at("90s", () => first.kill());
      world.at("4.5m", () => first.restart());
      await world.run("5.5m");
      expect(await fleet.history()).toEqual(["00:01 done", ...outcomes].map((run) => `${run} by a`));
    }),
  );
});

describe("Schedule when a process dies during a run", () => {
  it.each([
    ["skip", ["a 00:01", "b 00:02"], ["00:01 interrupted by a", "00:02 done by b"]],
    ["rerun", ["a 00:01", "b 00:01", "b 00:02"], ["00:01 interrupted by a", "00:01 done by b", "00:02 done by b"]],
  ] as const)("handles the run according to onInterrupted %s", (onInterrupted, ran, outcomes) =>
    simulate({ runs: 3 }, async (world) => {
      const fleet = new Fleet(world);
      const first = fleet.process("a", { every: "1m", onInterrupted }, () => sleep(10 * minuteMs));
      world.at("10s", () => fleet.process("b", { every: "1m", onInterrupted }));
      world.at("65s", () => first.kill());
      await world.run("64s");
      expect(await fleet.history()).toEqual(["00:01 running by a"]);
      await world.run("90s");
      expect(fleet.ran).toEqual(ran);
      expect(await fleet.history()).toEqual(outcomes);
    }),
  );

  inFleet("reports the run as interrupted before another process takes over", async (fleet) => {
    const only = fleet.process("a", { every: "1m" }, () => sleep(10 * minuteMs));
    await fleet.world.run("65s");
    only.kill();
    await fleet.world.run("30s");
    expect(await fleet.history()).toEqual(["00:01 interrupted by a"]);
  });
});

describe("Schedule when a run becomes due during another run", () => {
  it.each([
    ["wait", ["00:01 done", "00:02 skipped", "00:03 done", "00:04 done"]],
    ["skip", ["00:01 done", "00:02 skipped", "00:03 skipped", "00:04 done"]],
  ] as const)("handles the run according to onOverlap %s", (onOverlap, outcomes) =>
    simulate({ runs: 3 }, async (world) => {
      const fleet = new Fleet(world);
      let running = 0;
      const work = async ({ at }: ScheduledRun): Promise<void> => {
        expect(++running).toBe(1);
        if (timeOf(at) === "00:01") await sleep(2.5 * minuteMs);
        running--;
      };
      for (const name of ["a", "b"]) fleet.process(name, { every: "1m", onOverlap }, work);
      await world.run("4.5m");
      expect((await fleet.history()).map((run) => run.slice(0, -" by a".length))).toEqual(outcomes);
    }),
  );
});

describe("Schedule after a deployment with a new spec", () => {
  inFleet("uses the new times after the old process's session has expired", async (fleet) => {
    const old = fleet.process("old", { cron: "*/2 * * * *" });
    await fleet.world.run("2.5m");
    old.kill();
    fleet.process("new", { cron: "*/5 * * * *" });
    await fleet.world.run("8m");
    expect(fleet.ran).toEqual(["old 00:02", "new 00:05", "new 00:10"]);
    const stored = await fleet.query((client) => readSchedule(client, path));
    expect(stored?.timetable).toEqual({ cron: "*/5 * * * *", timeZone: "UTC" });
  });
});

describe("Schedule callback", () => {
  inFleet("is recorded as failed if it throws, and the next run still starts", async (fleet) => {
    fleet.process("a", { every: "1m" }, ({ at }) => {
      if (timeOf(at) === "00:01") throw new Error("no");
    });
    await fleet.world.run("2.5m");
    expect(await fleet.history()).toEqual(["00:01 failed by a", "00:02 done by a"]);
  });

  inFleet("sees its signal abort when the lease is lost, and its fenced writes then fail", async (fleet) => {
    const outcomes: unknown[] = [];
    const process = fleet.process("a", { every: "1m" }, async (run) => {
      run.assertHeld();
      await run.transaction().create("/proof").commit();
      await new Promise((resolve) => run.signal.addEventListener("abort", resolve));
      outcomes.push((await failureOf(run.transaction().create("/too-late").commit())).code);
    });
    await fleet.world.run("61s");
    await fleet.query(async (client) => {
      const [leaseName = ""] = (await client.children(path)).filter((name) => name.includes("turn-"));
      await client.delete(`${path}/${leaseName}`);
    });
    await fleet.world.run("1s");
    expect(outcomes).toEqual(["LEASE_LOST"]);
    expect(await fleet.query((client) => client.children("/"))).toEqual(expect.not.arrayContaining(["too-late"]));
    expect(await fleet.history()).toEqual(["00:01 interrupted by a"]);
    process.kill();
  });

  inFleet("gets a higher fencing token with each run", async (fleet) => {
    const tokens: bigint[] = [];
    for (const name of ["a", "b"]) {
      fleet.process(name, { every: "1m" }, ({ fencingToken }) => tokens.push(fencingToken));
    }
    await fleet.world.run("5.5m");
    expect(tokens).toHaveLength(5);
    expect(tokens).toEqual([...tokens].sort((a, b) => (a < b ? -1 : 1)));
    expect(new Set(tokens).size).toBe(5);
  });
});

describe("run()", () => {
  /** Defines a test that runs with a client in its own simulated process. */
  function withClient(title: string, action: (client: Client, world: World) => Promise<void>): void {
    inFleet(title, (fleet) => fleet.query((client) => action(client, fleet.world)));
  }

  withClient(
    "resolves after its signal aborts, once the running callback has finished and is recorded",
    async (client) => {
      const stop = new AbortController();
      const schedule = new Schedule(client, path, { every: "1m", id: "a" });
      let isDone = false;
      const work = async ({ signal }: ScheduledRun): Promise<void> => {
        stop.abort();
        await sleep(5_000);
        isDone = !signal.aborted;
      };
      expect(await schedule.run(work, { signal: stop.signal })).toBeUndefined();
      expect(isDone).toBe(true);
      expect(await schedule.history()).toMatchObject([{ outcome: "done", by: "a" }]);
      expect(await client.children(path)).toEqual(["state"]);
      // It resolves immediately if the signal has already aborted.
      await schedule.run(work, { signal: stop.signal });
    },
  );

  inFleet("with onInterrupted rerun lets another process repeat a run that a shutdown interrupted", async (fleet) => {
    const options = { every: "1m", onInterrupted: "rerun" } as const;
    await fleet.query(async (client) => {
      const stop = new AbortController();
      const work = (): void => {
        fleet.process("b", options);
        stop.abort();
        stop.signal.throwIfAborted();
      };
      await new Schedule(client, path, { id: "a", ...options }).run(work, { signal: stop.signal });
    });
    await fleet.world.run("10s");
    expect(fleet.ran).toEqual(["b 00:01"]);
    expect(await fleet.history()).toEqual(["00:01 interrupted by a", "00:01 done by b"]);
  });

  for (const [policy, error, ran] of [
    [{ onOverlap: "skip" }, undefined, ["b 00:03"]],
    [{ onOverlap: "skip", catchUp: "all" }, undefined, ["b 00:03"]],
    [{ onOverlap: "skip", onInterrupted: "rerun" }, undefined, ["b 00:01", "b 00:03"]],
    [{ onOverlap: "skip", onInterrupted: "rerun" }, new Error("the pool is closed"), ["b 00:01", "b 00:03"]],
    [{ catchUp: "none" }, undefined, ["b 00:03"]],
    [{ onOverlap: "wait" }, undefined, ["b 00:02", "b 00:03"]],
  ] as const) {
    const title = `applies ${JSON.stringify(policy)} to a run that overlaps one that ${error ? "fails in" : "stops for"} a shutdown`;
    inFleet(title, async (fleet) => {
      const options = { every: "1m", ...policy };
      await fleet.query(async (client) => {
        const stop = new AbortController();
        const work = async (): Promise<void> => {
          fleet.process("b", options);
          await sleep(70_000);
          stop.abort();
          throw error ?? stop.signal.reason;
        };
        await new Schedule(client, path, { id: "a", ...options }).run(work, { signal: stop.signal });
      });
      await fleet.world.run("1m");
      expect(fleet.ran).toEqual(ran);
    });
  }

  for (const [onInterrupted, outcome] of [
    ["skip", "failed"],
    ["rerun", "interrupted"],
  ] as const) {
    withClient(`logs and records an error during a shutdown, with onInterrupted ${onInterrupted}`, async (client) => {
      const logged = vi.spyOn(client.logger, "error");
      const stop = new AbortController();
      const error = new Error("fetch failed", { cause: { message: "closed", code: "EPIPE" } });
      const schedule = new Schedule(client, path, { every: "1m", onInterrupted });
      await schedule.run(() => (stop.abort(), Promise.reject(error)), { signal: stop.signal });
      expect(logged).toHaveBeenCalledWith(expect.stringContaining("failed"), { error });
      expect(await schedule.history()).toMatchObject([{ outcome, error: "fetch failed: closed (EPIPE)" }]);
      logged.mockRestore();
    });
  }

  withClient("resolves when its signal aborts between runs, and keeps the stored state", async (client) => {
    const stop = new AbortController();
    setTimeout(() => stop.abort(), 5_000);
    await new Schedule(client, path, { cron: "@yearly" }).run(() => {}, { signal: stop.signal });
    expect(await client.children(path)).toEqual(["state"]);
  });

  withClient("rejects when the client is closed", async (client) => {
    setTimeout(() => void client.close(), 5_000);
    const error = await failureOf(new Schedule(client, path, { every: "1h" }).run(() => {}));
    expect(error).toMatchObject({ code: "CLOSED", path });
  });

  withClient("replaces a state that history() rejects as invalid", async (client) => {
    await client.create(`${path}/state`, '{"settledUntil":"yesterday"}', { parents: true });
    const schedule = new Schedule(client, path, { every: "1m" });
    expect(await failureOf(schedule.history())).toMatchObject({ code: "SCHEDULE_INVALID", path: `${path}/state` });
    const stop = new AbortController();
    await schedule.run(() => stop.abort(), { signal: stop.signal });
    expect(await schedule.history()).toMatchObject([{ outcome: "done" }]);
    expect(await client.children(path)).toEqual(["state"]);
  });

  withClient("recreates a deleted schedule without repeating a run", async (client) => {
    const stop = new AbortController();
    const ran: string[] = [];
    const work = ({ at }: ScheduledRun): void => {
      if (ran.push(timeOf(at)) === 2) stop.abort();
    };
    const schedule = new Schedule(client, path, { every: "1m" });
    const running = schedule.run(work, { signal: stop.signal });
    await sleep(1.5 * minuteMs);
    expect(ran).toEqual(["00:01"]);
    await client.delete(path, { recursive: true });
    await running;
    expect(ran).toEqual(["00:01", "00:02"]);
    expect(await schedule.history()).toMatchObject([{ outcome: "done" }]);
  });
});

describe("Schedule", () => {
  const invalidOptions: [object, string][] = [
    [{}, 'either "cron" or "every", got neither'],
    [{ every: "1h", catchUp: "some" }, 'catchUp must be one of "none", "latest", "all", got "some"'],
    [{ every: "1h", onOverlap: true }, 'onOverlap must be one of "wait", "skip", got true'],
    [{ every: "1h", onInterrupted: "retry" }, 'onInterrupted must be one of "skip", "rerun", got "retry"'],
    [{ every: "1h", historyLimit: 0 }, "historyLimit must be an integer from 1 to 1000, got 0"],
    [{ every: "1h", id: "x".repeat(101) }, "at most 100 characters"],
    [{ every: "1h", timezone: "UTC" }, "did you mean timeZone?"],
  ];
  it.each(invalidOptions)("the constructor rejects the options %o", async (options, message) => {
    const error = await failureOf(() => new Schedule({} as Client, path, options));
    expect(error).toMatchObject({ code: "INVALID_ARGUMENT", path, message: expect.stringContaining(message) });
  });

  inFleet("history() returns at most historyLimit runs, newest first", async (fleet) => {
    fleet.process("a", { every: "1m", historyLimit: 3 });
    await fleet.world.run("6.5m");
    const history = await fleet.query((client) => new Schedule(client, path, { every: "1m" }).history());
    expect(history.map(({ at }) => timeOf(at))).toEqual(["00:06", "00:05", "00:04"]);
  });

  inFleet("history() is empty if the schedule has never run", async (fleet) => {
    expect(await fleet.query((client) => new Schedule(client, path, { every: "1m" }).history())).toEqual([]);
  });
});

test("ScheduledRun, RunRecord and ScheduleOptions have the documented types", () => {
  expectTypeOf<ScheduledRun["at"]>().toEqualTypeOf<Date>();
  expectTypeOf<ScheduledRun["fencingToken"]>().toEqualTypeOf<bigint>();
  expectTypeOf<ScheduledRun["signal"]>().toEqualTypeOf<AbortSignal>();
  expectTypeOf<Schedule["history"]>().returns.resolves.toEqualTypeOf<RunRecord[]>();
  expectTypeOf<RunRecord["outcome"]>().extract<"done">().toEqualTypeOf<"done">();
  // @ts-expect-error -- not a valid catchUp policy
  const wrong: ScheduleOptions = { every: "1h", catchUp: "some" };
  expect(wrong).toBeDefined();
});
