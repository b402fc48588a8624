/**
 * Voluntary stops: every recipe with a callback, each way to stop it, a callback that is slow or hangs, and each other
 * recipe inside it. The session stays healthy, and time is virtual.
 */
import { type INestApplicationContext, Module, type Provider } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { Client, connect, type Lease, wireDriver } from "@quorate/core";
import { LeaderLatch, type Term } from "@quorate/leader";
import { Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { QuorateModule, RunAsLeader } from "@quorate/nestjs";
import { readSchedule, Schedule } from "@quorate/schedule";
import { type Shard, Shards } from "@quorate/shards";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { describe, expect, test } from "vitest";
import { testLogger } from "../support/logger.ts";
import { sleep } from "../support/sleep.ts";
import { inVirtualTime, poll } from "../sweep/support/virtual-time.ts";

type Held = Pick<Lease, "signal" | "assertHeld" | "transaction">;
type Work = (held: Held) => Promise<unknown>;
type Options = { readonly signal?: AbortSignal };

interface Recipe {
  run(client: Client, path: string, work: Work, options: Options): Promise<unknown>;
  /** Whether a stop aborts the callback's signal, and ends its lease after `drainTimeoutMs`. */
  readonly isAskedToStop?: true;
  /** Whether the servers record the work as done. Only for jobs. */
  readonly isDone?: (client: Client, path: string) => Promise<boolean>;
}

const drainTimeoutMs = 8_000;
const hang = (): Promise<never> => new Promise(() => {});

/** A queue with one item, however many processes ask for it. */
async function queueAt(client: Client, path: string): Promise<Queue<number>> {
  const queue = new Queue<number>(client, path);
  await queue.put(1, { key: "only" });
  return queue;
}

const isAcked = async (client: Client, path: string): Promise<boolean> => {
  const { ready, delayed, claimed, failed } = await new Queue(client, path).stats();
  return ready + delayed + claimed + failed === 0;
};

const recipes = {
  "mutex.run()": { run: (client, path, work, options) => new Mutex(client, path).run(work, options) },
  "semaphore.run()": {
    run: (client, path, work, options) => new Semaphore(client, path, { limit: 1 }).run(work, options),
  },
  "writeLock.run()": { run: (client, path, work, options) => new ReadWriteLock(client, path).write.run(work, options) },
  "leaderLatch.run()": {
    run: (client, path, work, options) => new LeaderLatch(client, path, { drainTimeoutMs }).run(work, options),
    isAskedToStop: true,
  },
  "leaderLatch.terms()": {
    async run(client, path, work, options) {
      for await (const term of new LeaderLatch(client, path, { drainTimeoutMs }).terms(options)) await work(term);
    },
    isAskedToStop: true,
  },
  "shards.run()": {
    run: (client, path, work, options) => new Shards(client, path, { count: 1, drainTimeoutMs }).run(work, options),
    isAskedToStop: true,
  },
  "schedule.run()": {
    run: (client, path, work, options) => new Schedule(client, path, { every: "1s" }).run(work, options),
    isDone: async (client, path) => (await readSchedule(client, path))?.history.at(-1)?.outcome === "done",
  },
  "queue.run()": {
    run: async (client, path, work, options) => (await queueAt(client, path)).run(work, options),
    isDone: isAcked,
  },
  "queue.consume()": {
    async run(client, path, work, options) {
      for await (const item of (await queueAt(client, path)).consume(options)) {
        await work(item);
        await item.ack();
      }
    },
    isDone: isAcked,
  },
} satisfies Record<string, Recipe>;
const table = Object.entries<Recipe>(recipes).map(([name, recipe]) => ({ name, ...recipe }));

/** The process that stops. */
interface Instance {
  readonly client: Client;
  readonly options: Options;
  stop(): Promise<unknown>;
}

interface Context {
  readonly other: Client;
  readonly warnings: readonly string[];
  readonly open: () => Promise<Client>;
  readonly startNest: (providers?: Provider[]) => Promise<INestApplicationContext>;
}

const stops: Readonly<Record<string, (context: Context) => Promise<Instance>>> = {
  async "an abort"({ open }) {
    const stop = new AbortController();
    return { client: await open(), options: { signal: stop.signal }, stop: async () => stop.abort() };
  },
  async "drain()"({ open }) {
    const client = await open();
    return { client, options: {}, stop: () => client.drain() };
  },
  async "Nest's shutdown"({ startNest }) {
    const app = await startNest();
    return { client: app.get(Client), options: {}, stop: () => app.close() };
  },
};

function virtual(body: (context: Context) => Promise<void>): () => Promise<void> {
  let server: EmbeddedServer;
  const play = async (): Promise<void> => {
    server = await EmbeddedServer.start({ listen: false });
    const warnings: string[] = [];
    const logger = testLogger({ warn: (message: string) => void warnings.push(message) });
    const options = { driver: wireDriver({ transport: server.transport }), logger };
    const clients: Client[] = [];
    const add = (client: Client): Client => (clients.push(client), client);
    const open = async (): Promise<Client> => add(await connect(server.connectString, options));
    const startNest: Context["startNest"] = async (providers = []) => {
      const quorate = QuorateModule.forRoot({ ...options, servers: server.connectString, shutdownTimeoutMs: 25_000 });
      // oxlint-disable-next-line typescript/no-extraneous-class -- a module of Nest
      class App {}
      Module({ imports: [quorate], providers })(App);
      const app = await NestFactory.createApplicationContext(App, { logger: false });
      add(app.get(Client));
      return app;
    };
    const other = await open();
    await other.create("/checkpoint");
    await body({ other, warnings, open, startNest });
    await Promise.all(clients.map((client) => client.close()));
  };
  return () => inVirtualTime({ play, describePending: () => "the test", stop: () => void server.close() });
}

async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  expect(await poll(condition)).toBe(true);
}

/** How a stopped call settles is the subject of cancellation/cancellation.extended.test.ts. */
const settled = (call: Promise<unknown>): Promise<unknown> => call.catch(() => {});

/** A holder whose last step starts with the stop, takes no signal, and ends with a fenced write. */
class Handover {
  readonly events: string[] = [];
  held: Held | undefined;
  stoppedAt: number | undefined;
  succeededAt = Number.NaN;
  readonly #step: () => Promise<unknown>;

  constructor(step: () => Promise<unknown>) {
    this.#step = step;
  }

  readonly holder: Work = async (held) => {
    this.held = held;
    await until(() => this.stoppedAt !== undefined);
    await this.#step();
    held.assertHeld();
    await held.transaction().set("/checkpoint", "saved").commit();
    this.events.push("holder ends");
  };

  readonly successor: Work = () => {
    this.succeededAt ||= performance.now();
    this.events.push("successor starts");
    return hang();
  };

  /** Starts the successor when the holder works, and then stops the holder. */
  async stop(succeed: (work: Work) => Promise<unknown>, stop: () => Promise<unknown>): Promise<void> {
    await until(() => this.held !== undefined);
    void settled(succeed(this.successor));
    await sleep(500);
    this.stoppedAt = performance.now();
    await stop();
  }

  async expectInOrder(other: Client): Promise<void> {
    await until(() => this.events.includes("successor starts"));
    expect(this.events.slice(0, 2)).toEqual(["holder ends", "successor starts"]);
    expect(Buffer.from((await other.get("/checkpoint")).data ?? []).toString()).toBe("saved");
  }

  async expectTimeout({ warnings }: Context): Promise<void> {
    await until(() => this.events.length > 0);
    expect(Math.round((this.succeededAt - (this.stoppedAt ?? 0)) / 1_000)).toBe(drainTimeoutMs / 1_000);
    expect(warnings).toEqual([expect.stringContaining(`did not stop within ${drainTimeoutMs} ms`)]);
    await expect(this.held?.transaction().set("/checkpoint", "late").commit()).rejects.toMatchObject({
      code: "LEASE_LOST",
    });
  }
}

describe.for(Object.entries(stops))("after %s", ([how, start]) => {
  // A drain does not stop locks, and the module knows only those of its decorator.
  const holders = table.filter(({ isAskedToStop, isDone }) => how !== "Nest's shutdown" || isAskedToStop || isDone);

  describe.for(holders)("$name", (recipe) => {
    const handOver = async (context: Context, step: () => Promise<unknown>) => {
      const instance = await start(context);
      const handover = new Handover(step);
      const running = settled(recipe.run(instance.client, "/work", handover.holder, instance.options));
      await handover.stop(
        (work) => recipe.run(context.other, "/work", work, {}),
        () => instance.stop(),
      );
      return { handover, running };
    };

    test(
      "keeps the lease of a slow callback until it ends",
      virtual(async (context) => {
        const { handover, running } = await handOver(context, () => sleep(3_000));
        await running;
        if (recipe.isDone === isAcked) await queueAt(context.other, "/work");
        await handover.expectInOrder(context.other);
        if (recipe.isAskedToStop) expect(handover.held?.signal.aborted).toBe(true);
      }),
    );

    if (recipe.isAskedToStop) {
      test(
        "releases the lease of a callback that hangs after drainTimeoutMs",
        virtual(async (context) => {
          const { handover, running } = await handOver(context, hang);
          await handover.expectTimeout(context);
          // Nothing can end a loop whose body hangs.
          if (recipe.name !== "leaderLatch.terms()") await running;
        }),
      );
    } else {
      test(
        "keeps the lease of a callback that hangs until the client closes, and does not count its work as done",
        virtual(async (context) => {
          const { handover } = await handOver(context, hang);
          await sleep(drainTimeoutMs);
          expect(handover.events).toEqual(how === "Nest's shutdown" ? ["successor starts"] : []);
          expect(await recipe.isDone?.(context.other, "/work")).not.toBe(true);
        }),
      );
    }

    describe.for(table)("with $name inside", (inner) => {
      // Two calls, so that the stop comes during one and before the other.
      const twoCalls = (client: Client, step: () => Promise<unknown>) => async (): Promise<void> => {
        for (const path of ["/first", "/second"]) {
          const done = new AbortController();
          const work = async (held: Held): Promise<void> => {
            await step();
            if (!held.signal.aborted) await client.create(`${path}-done`);
            done.abort();
          };
          await inner.run(client, path, work, { signal: done.signal }).catch((error: unknown) => {
            if (!done.signal.aborted) throw error;
          });
        }
      };

      test(
        recipe.isDone ? "finishes the inner work, and then counts as done" : "ends without a timeout",
        virtual(async (context) => {
          const instance = await start(context);
          let hasStarted = false;
          const calls = twoCalls(instance.client, () => ((hasStarted = true), sleep(1_000)));
          const running = settled(recipe.run(instance.client, "/work", calls, instance.options));
          await until(() => hasStarted);
          await Promise.all([instance.stop(), running]);
          expect(context.warnings).toEqual([]);
          if (recipe.isDone === undefined) return;
          expect(await context.other.children("/")).toEqual(expect.arrayContaining(["first-done", "second-done"]));
          expect(await recipe.isDone(context.other, "/work")).toBe(true);
        }),
      );
    });
  });
});

describe.for([
  { callback: "is slow", step: () => sleep(3_000) },
  { callback: "hangs", step: hang },
])("if the callback $callback", ({ step }) => {
  const expectHandover = (handover: Handover, context: Context): Promise<void> =>
    step === hang ? handover.expectTimeout(context) : handover.expectInOrder(context.other);

  test(
    "a rebalance moves a shard when the callback ends, or after drainTimeoutMs",
    virtual(async (context) => {
      const handover = new Handover(step);
      const shards = (client: Client) => new Shards(client, "/work", { count: 2, drainTimeoutMs });
      const untilMoved = (shard: Shard): void =>
        shard.signal.addEventListener("abort", () => (handover.stoppedAt ??= performance.now()));
      const owner = shards(await context.open());
      const holder = async (shard: Shard): Promise<void> => {
        untilMoved(shard);
        await until(() => handover.stoppedAt !== undefined);
        if (shard.signal.aborted) await handover.holder(shard);
      };
      void settled(owner.run(holder));
      await until(() => owner.owned.length === 2);
      void settled(shards(context.other).run(handover.successor));
      await expectHandover(handover, context);
    }),
  );

  test(
    "Nest's shutdown ends the term of @RunAsLeader when the method ends, or after drainTimeoutMs",
    virtual(async (context) => {
      const handover = new Handover(step);
      class Jobs {
        lead(term: Term): Promise<unknown> {
          return handover.holder(term);
        }
      }
      const descriptor = Object.getOwnPropertyDescriptor(Jobs.prototype, "lead") as PropertyDescriptor;
      RunAsLeader("/work", { drainTimeoutMs })(Jobs.prototype, "lead", descriptor);
      const app = await context.startNest([Jobs]);
      await handover.stop(
        (work) => new LeaderLatch(context.other, "/work").run(work),
        () => app.close(),
      );
      await expectHandover(handover, context);
    }),
  );
});

describe.for(["leaderLatch.run()", "shards.run()"] as const)("after a drain, %s", (name) => {
  const failed = expect.stringContaining("failed after it was asked to stop");
  const abandoned = expect.stringContaining("did not stop within");
  const write: Work = (held) => held.transaction().set("/missing", "").commit();

  test.for<[string, (held: Held, client: Client) => Promise<unknown>, unknown[]]>([
    ["warns of a final write that fails", write, [failed]],
    [
      "warns of a write after drainTimeoutMs",
      (held) => sleep(drainTimeoutMs + 1_000).then(() => write(held)),
      [abandoned, failed],
    ],
    [
      "warns of a final write that its own timeout aborts",
      (_, client) => client.set("/checkpoint", "", { signal: AbortSignal.abort(new DOMException("", "TimeoutError")) }),
      [failed],
    ],
    [
      "does not warn of an error that wraps the abort",
      ({ signal }, client) => client.get("/", { signal }).catch((cause) => Promise.reject(new Error("", { cause }))),
      [],
    ],
    ["does not warn of the signal's reason", async ({ signal }) => signal.throwIfAborted(), []],
    ["does not warn of a request that the signal aborts", ({ signal }, client) => client.get("/", { signal }), []],
  ])("%s", ([, lastStep, expected]) =>
    virtual(async ({ open, warnings }) => {
      const client = await open();
      const work: Work = (held) => {
        void client.drain();
        return until(() => held.signal.aborted).then(() => lastStep(held, client));
      };
      await recipes[name].run(client, "/work", work, {});
      await sleep(2_000);
      expect(warnings).toEqual(expected);
    })(),
  );
});

describe.for(table.filter(({ isDone }) => isDone))("while a job of $name runs", (job) => {
  /** Resolves when the job has started. It takes five seconds. */
  const startJob = async (client: Client, onStart = (): void => {}): Promise<void> => {
    let hasStarted = false;
    const work = (): Promise<void> => {
      hasStarted = true;
      onStart();
      return sleep(5_000);
    };
    void job.run(client, "/work", work, {});
    await until(() => hasStarted);
  };
  const lead = (client: Client) => new LeaderLatch(client, "/leader").run((term) => term.ended);

  test(
    "drain() immediately ends a top-level loop that started after the job",
    virtual(async ({ open }) => {
      const client = await open();
      await startJob(client);
      const leading = lead(client);
      await sleep(100);
      void client.drain();
      expect(await Promise.race([leading, sleep(1_000).then(() => "running")])).toBeUndefined();
    }),
  );

  test(
    "drain() of the job's own second client ends the loops of that client",
    virtual(async ({ open, warnings }) => {
      const [client, second] = [await open(), await open()];
      let drained: Promise<unknown> | undefined;
      await startJob(client, () => void (drained = Promise.all([lead(second), second.drain({ timeoutMs: 1_000 })])));
      await drained;
      expect(warnings).toEqual([]);
    }),
  );

  test(
    "drain() ends a loop that the job did not await when the job ends",
    virtual(async ({ open, warnings }) => {
      const client = await open();
      let leading: Promise<unknown> | undefined;
      await startJob(client, () => void (leading = lead(client)));
      await client.drain();
      expect([await leading, warnings]).toEqual([undefined, []]);
    }),
  );
});

test(
  "leaderLatch.run() inside a job rejects with CLOSED if the client closes during the drain",
  virtual(async ({ open, other }) => {
    await new LeaderLatch(other, "/leader").terms().next();
    const client = await open();
    let inner: Promise<unknown> | undefined;
    const job = (): Promise<unknown> => (inner = new LeaderLatch(client, "/leader").run(hang));
    void settled(recipes["queue.run()"].run(client, "/work", job, {}));
    await until(() => inner !== undefined);
    await client.drain();
    await client.close();
    await expect(inner).rejects.toMatchObject({ code: "CLOSED" });
    expect(await isAcked(other, "/work")).toBe(false);
  }),
);

test(
  "resign() keeps the lease while a stop waits for the callback",
  virtual(async ({ open, other }) => {
    const latch = new LeaderLatch(await open(), "/work");
    const stop = new AbortController();
    void settled(latch.run(hang, { signal: stop.signal }));
    await until(() => latch.isLeader);
    stop.abort();
    await sleep(1_000);
    const observer = new LeaderLatch(other, "/work");
    expect(await observer.leader()).toBeDefined();
    await latch.resign();
    expect(await observer.leader()).toBeDefined();
  }),
);

test(
  "drain() ends a callback that loops while isLeader is true",
  virtual(async ({ open, warnings }) => {
    const client = await open();
    const latch = new LeaderLatch(client, "/work");
    const leading = latch.run(async () => {
      while (latch.isLeader) await sleep(100);
    });
    await until(() => latch.isLeader);
    await Promise.all([client.drain(), leading]);
    expect(warnings).toEqual([]);
  }),
);

test("a stopped leader whose callback hangs leaves no timer that keeps the process alive", async () => {
  const activeTimers = (): number => process.getActiveResourcesInfo().filter((name) => name === "Timeout").length;
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  const stop = new AbortController();
  const terms = new LeaderLatch(client, "/work").terms({ signal: stop.signal });
  await terms.next();
  const before = activeTimers();
  stop.abort();
  expect(activeTimers()).toBe(before);
  await terms.return?.();
});
