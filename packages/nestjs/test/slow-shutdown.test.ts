import { Module, type Type } from "@nestjs/common";
import { type NestApplicationContext, NestFactory } from "@nestjs/core";
import { pause, untilAborted } from "@quorate/core/internal";
import { currentLease, QuorateModule, RunAsLeader, RunOnSchedule, WithLock } from "@quorate/nestjs";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";

/** Starts two replicas with default options, a minute apart, and then stops the first as SIGTERM does. */
async function replace(provider: Type): Promise<void> {
  await simulate({ seed: 1 }, async (world) => {
    const { connectString: servers } = world.ensemble();
    const startReplica = async (): Promise<NestApplicationContext> => {
      @Module({ imports: [QuorateModule.forRoot({ servers, logger: false })], providers: [provider] })
      class App {}
      const app = await NestFactory.createApplicationContext(App, { logger: false, abortOnError: false });
      await world.run("1m");
      return app as NestApplicationContext;
    };
    const [first, second] = [await startReplica(), await startReplica()];
    await first.close("SIGTERM");
    await world.run("1m");
    await second.close("SIGTERM");
  });
}

test("the next leader starts after a method that needs 20 s to stop", async () => {
  const events: string[] = [];
  class Leader {
    @RunAsLeader("/leader")
    async lead({ signal }: { signal: AbortSignal }): Promise<void> {
      events.push("starts");
      await untilAborted(signal);
      await pause(20_000);
      events.push("ends");
    }
  }
  await replace(Leader);
  expect(events).toEqual(["starts", "ends", "starts", "ends"]);
});

test("shutdown aborts the signal of an old locked method, and waits for its last step", async () => {
  const events: unknown[] = [];
  class Worker {
    onApplicationBootstrap(): void {
      this.work().catch((error: { code: string }) => events.push(error.code));
    }

    @WithLock("/lock")
    async work(): Promise<void> {
      await untilAborted(currentLease().signal);
      await pause(5_000);
      currentLease().assertHeld();
      events.push("last step");
    }

    onApplicationShutdown(): void {
      events.push("database closes");
    }
  }
  await replace(Worker);
  const stop = ["last step", "LEASE_LOST", "database closes"];
  expect(events).toEqual([...stop, ...stop]);
});

test("a locked method that a shutdown asks to stop can make reentrant calls, which still take turns", async () => {
  const events: string[] = [];
  class Worker {
    onApplicationBootstrap(): void {
      this.work().catch(() => {});
    }

    @WithLock("/lock")
    async work(): Promise<void> {
      await untilAborted(currentLease().signal);
      await Promise.all([this.saveProgress(), this.saveProgress()]);
    }

    @WithLock("/lock", { reentrant: true })
    async saveProgress(): Promise<void> {
      events.push("saves");
      await pause(1_000);
      await currentLease().transaction().commit();
      events.push("saved");
    }
  }
  await replace(Worker);
  const stop = ["saves", "saved", "saves", "saved"];
  expect(events).toEqual([...stop, ...stop]);
});

test.each([
  ["leader", RunAsLeader("/job")],
  ["scheduled", RunOnSchedule("/job", { every: "1s" })],
])("shutdown lets a locked method finish its last step if a %s method awaits it", async (_, job) => {
  const events: string[] = [];
  class Reporter {
    @job
    report(): Promise<void> {
      return this.write();
    }

    @WithLock("/lock")
    async write(): Promise<void> {
      await untilAborted(currentLease().signal);
      await pause(2_000);
      currentLease().assertHeld();
      events.push("last step");
    }
  }
  await replace(Reporter);
  expect(events).toEqual(["last step", "last step"]);
});

class StuckLeader {
  @RunAsLeader("/leader")
  lead(): Promise<void> {
    return new Promise(() => {});
  }
}

class StuckHolder {
  onApplicationBootstrap(): void {
    this.work().catch(() => {});
  }

  @WithLock("/lock")
  work(): Promise<void> {
    return new Promise(() => {});
  }
}

test.each([
  [undefined, 10, StuckLeader, undefined],
  [undefined, 10, StuckHolder, undefined],
  ["SIGTERM", 28, StuckLeader, undefined],
  ["SIGTERM", 28, StuckHolder, undefined],
  [undefined, 40, StuckLeader, 40_000],
])("close(%s) waits %i s for %o with shutdownTimeoutMs %s", async (signal, seconds, provider, shutdownTimeoutMs) => {
  await simulate({ seed: 1 }, async (world) => {
    const { connectString: servers } = world.ensemble();
    @Module({ imports: [QuorateModule.forRoot({ servers, shutdownTimeoutMs, logger: false })], providers: [provider] })
    class App {}
    const app = await NestFactory.createApplicationContext(App, { logger: false, abortOnError: false });
    await world.run("1s");
    const startedAt = Date.now();
    await (app as NestApplicationContext).close(signal);
    expect(Math.round((Date.now() - startedAt) / 1_000)).toBe(seconds);
  });
});
