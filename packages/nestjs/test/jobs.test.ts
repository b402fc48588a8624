import { Controller, Inject, Injectable, Scope } from "@nestjs/common";
import { REQUEST } from "@nestjs/core";
import { Client } from "@quorate/core";
import type { Term } from "@quorate/leader";
import { currentLease, RunAsLeader, RunOnSchedule, WithLock } from "@quorate/nestjs";
import { readSchedule, Schedule, type ScheduledRun } from "@quorate/schedule";
import { describe, expect, test, vi } from "vitest";
import { contenders, eventually, gate, logged, observer, server, start } from "./support.ts";

@Injectable()
class Leader {
  readonly terms: Term[] = [];

  @RunAsLeader("/leader")
  async lead(term: Term): Promise<void> {
    this.terms.push(term);
    await term.ended;
    term.signal.throwIfAborted();
  }
}

const outcomes = async (): Promise<string[] | undefined> =>
  (await readSchedule(observer, "/schedule"))?.history.map(({ outcome }) => outcome);

describe("@RunAsLeader()", () => {
  test("one of two applications leads, and the other takes over when it closes", async () => {
    const first = await start({ providers: [Leader] });
    await eventually(() => expect(first.get(Leader).terms).toHaveLength(1));
    const second = await start({ providers: [Leader] });
    await eventually(() => expect(contenders("/leader")).toHaveLength(2));
    expect(second.get(Leader).terms).toHaveLength(0);
    await first.close();
    await eventually(() => expect(second.get(Leader).terms).toHaveLength(1));
    expect(logged).toEqual([]);
  });

  test("a health check is called with the provider as `this`, as a function and as `check`", async () => {
    function check(this: { readonly isReady: boolean }): boolean {
      return this.isReady;
    }
    class Checked {
      readonly isReady = true;
      readonly terms: Term[] = [];

      @RunAsLeader("/function", { healthCheck: check })
      @RunAsLeader("/options", { healthCheck: { check, intervalMs: 1_000 } })
      lead(term: Term): void {
        this.terms.push(term);
      }
    }
    const { terms } = (await start({ providers: [Checked] })).get(Checked);
    await eventually(() => expect(terms).toHaveLength(2));
    expect(logged).toEqual([]);
  });

  test("a session expiry aborts the term, and the method runs again in the next session", async () => {
    const app = await start({ providers: [Leader] });
    const { terms } = app.get(Leader);
    await eventually(() => expect(terms).toHaveLength(1));
    server.expireSession(app.get(Client).session.id);
    await eventually(() => expect(terms.map(({ signal }) => signal.aborted)).toEqual([true, false]));
    expect(contenders("/leader").map(({ sessionId }) => sessionId)).toEqual([app.get(Client).session.id]);
  });

  test("a method that throws is logged, resigns, and runs again with a growing delay", async () => {
    class Failing {
      @RunAsLeader("/leader")
      lead() {
        throw new Error("no database");
      }
    }
    await start({ providers: [Failing] });
    await eventually(() => expect([logged.length > 1, contenders("/leader")]).toEqual([true, []]));
    expect(logged.slice(0, 2)).toEqual(
      [1000, 2000].map((ms) => expect.stringContaining(`Failing.lead failed and restarts in ${ms} ms: no database\n`)),
    );
  });

  test("an inherited method of a controller starts once, after onApplicationBootstrap()", async () => {
    @Controller()
    class Derived extends Leader {
      atBootstrap: unknown;
      async onApplicationBootstrap() {
        await observer.sync("/");
        this.atBootstrap = contenders("/leader");
      }
    }
    const derived = (await start({ controllers: [Derived] })).get(Derived);
    await eventually(() => expect(derived.terms).toHaveLength(1));
    expect(derived.atBootstrap).toEqual([]);
  });

  test("an override's decorator replaces the inherited one, and an alias starts no second job", async () => {
    class Derived extends Leader {
      @RunAsLeader("/other")
      override lead(term: Term) {
        return super.lead(term);
      }
    }
    const app = await start({ providers: [Derived, { provide: "alias", useExisting: Derived }] });
    await eventually(() => expect(app.get(Derived).terms).toHaveLength(1));
    expect([contenders("/leader").length, contenders("/other").length]).toEqual([0, 1]);
  });

  test("client.drain() ends the method and does not restart it", async () => {
    const app = await start({ providers: [Leader] });
    await eventually(() => expect(app.get(Leader).terms).toHaveLength(1));
    await app.get(Client).drain();
    await app.close();
    expect([app.get(Leader).terms.length, contenders("/leader"), logged]).toEqual([1, [], []]);
  });

  @Injectable({ scope: Scope.REQUEST })
  class RequestScoped extends Leader {}
  @Injectable({ scope: Scope.TRANSIENT })
  class Transient extends Leader {}
  @Injectable()
  class NeedsRequest extends Leader {
    constructor(@Inject(REQUEST) readonly request: unknown) {
      super();
    }
  }

  test.each([RequestScoped, Transient, NeedsRequest])(
    "$name fails the start: it is not a singleton",
    async (provider) => {
      await expect(start({ providers: [provider] })).rejects.toThrow(`${provider.name}.lead runs in the background`);
    },
  );
});

describe("@RunOnSchedule()", () => {
  test("each scheduled time runs once across two applications, also after an error", async () => {
    const times: number[] = [];
    class Report {
      @WithLock("/lock")
      // The default would skip a time that a busy machine has missed.
      @RunOnSchedule("/schedule", { every: "1s", catchUp: "all" })
      async run({ at }: ScheduledRun) {
        currentLease().assertHeld();
        if (times.push(at.getTime()) === 1) throw new Error("no database");
      }
    }
    await start({ providers: [Report] });
    await start({ providers: [Report] });
    await eventually(async () => expect((await outcomes())?.filter((outcome) => outcome === "done")[1]).toBe("done"));
    expect(await outcomes()).toContain("failed");
    expect(times.map((at) => at - Math.min(...times))).toEqual(times.map((_, index) => index * 1_000));
    expect(logged).toContainEqual(expect.stringMatching(/\/schedule.*no database/));
  });

  test("passes runTimeoutMs and maxReruns to the schedule", async () => {
    class Report {
      @RunOnSchedule("/schedule", { every: "1d", runTimeoutMs: 20, maxReruns: 1 })
      run({ signal }: ScheduledRun) {
        return new Promise((resolve) => signal.addEventListener("abort", resolve));
      }
    }
    await new Schedule(observer, "/schedule", { every: "1d" }).trigger();
    await start({ providers: [Report] });
    await eventually(async () =>
      expect((await readSchedule(observer, "/schedule"))?.history.at(-1)).toMatchObject({
        outcome: "failed",
        triggered: true,
        error: expect.stringContaining("timed out after 20 ms"),
      }),
    );
  });

  test("close() waits for a run in progress before onModuleDestroy(), and records its outcome", async () => {
    const [entered, work] = [gate(), gate()];
    class Report extends Leader {
      onModuleDestroy = vi.fn();

      @RunOnSchedule("/schedule", { every: "1s" })
      run() {
        entered.open();
        return work.opened;
      }
    }
    const app = await start({ providers: [Report] });
    await entered.opened;
    const closed = app.close();
    await eventually(() => expect(contenders("/leader")).toEqual([]));
    expect(app.get(Report).onModuleDestroy).not.toHaveBeenCalled();
    work.open();
    await closed;
    expect(await outcomes()).toContain("done");
  });
});
