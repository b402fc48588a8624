import { get as httpGet } from "node:http";
import { Controller, Get, Global, Injectable, Module, type ModuleMetadata } from "@nestjs/common";
import { Client } from "@quorate/core";
import type { Term } from "@quorate/leader";
import { Mutex } from "@quorate/lock";
import {
  InjectQuorate,
  QuorateHealthIndicator,
  QuorateModule,
  type QuorateOptionsFactory,
  RunAsLeader,
  RunOnSchedule,
  WithLock,
} from "@quorate/nestjs";
import { ServiceRegistry } from "@quorate/registry";
import { EmbeddedServer } from "@quorate/testing";
import { describe, expect, test, vi } from "vitest";
import { testLogger } from "../../../test/support/logger.ts";
import { contenders, eventually, gate, logged, observer, quorate, server, start } from "./support.ts";

@Injectable()
class Settings implements QuorateOptionsFactory {
  async createQuorateOptions() {
    return { servers: [server.connectString] };
  }
}

@Module({ providers: [Settings], exports: [Settings] })
class SettingsModule {}

describe("start-up", () => {
  test.each(
    Object.entries({
      useFactory: {
        imports: [SettingsModule],
        inject: [Settings],
        useFactory: (settings: Settings) => settings.createQuorateOptions(),
      },
      useClass: { useClass: Settings },
      useExisting: { imports: [SettingsModule], useExisting: Settings },
    }),
  )("forRootAsync() with %s provides a connected client to other modules", async (_, options) => {
    @Injectable()
    class Consumer {
      constructor(
        readonly byType: Client,
        @InjectQuorate() readonly byDecorator: unknown,
      ) {}
    }
    @Module({ providers: [Consumer] })
    class Feature {}

    const app = await start({ imports: [Feature, QuorateModule.forRootAsync(options)] });
    const { byType, byDecorator } = app.get(Consumer);
    expect(byDecorator).toBe(byType);
    expect(server.leaks().sessions).toContain(byType.session.id);
  });

  test("waitForSession: false starts without a server, and the indicator reports down", async () => {
    server.freeze();
    const app = await start({ imports: [quorate({ waitForSession: false })] });
    const indicator = app.get(QuorateHealthIndicator);
    expect(indicator.check("zk")).toEqual({ zk: { status: "down", state: "connecting", readOnly: false } });
    server.thaw();
    await eventually(() => expect(indicator.check().zookeeper.status).toBe("up"));
  });

  class BadSchedule {
    @RunOnSchedule("/schedule", { cron: "never" })
    run() {}
  }
  @Controller()
  class Unresolvable {
    constructor(readonly missing: Settings) {}
  }
  const afterConnect = { provide: "x", inject: [Client], useFactory: () => "connected" };
  const failingFactory = { provide: "x", inject: [Client], useFactory: () => Promise.reject(new Error("no database")) };

  test.each<[string, () => ModuleMetadata, RegExp]>([
    [
      "missing servers",
      () => ({ imports: [quorate({ servers: undefined as never })] }),
      /servers must be .*, got undefined/,
    ],
    ["a negative timeout", () => ({ imports: [quorate({ shutdownTimeoutMs: -1 })] }), /shutdownTimeoutMs must be/],
    ["an unknown option", () => ({ imports: [quorate({ sessionTimeout: 1 } as object)] }), /sessionTimeoutMs/],
    ["a second forRoot()", () => ({ imports: [quorate(), quorate({ readOnly: true })] }), /must be configured once/],
    ["an invalid schedule", () => ({ providers: [BadSchedule] }), /cron/],
    ["another provider's error", () => ({ providers: [failingFactory] }), /no database/],
    [
      "a controller's missing dependency",
      () => ({ providers: [afterConnect], controllers: [Unresolvable] }),
      /Unresolvable/,
    ],
  ])("%s fails the start and leaves no session", async (_, metadata, message) => {
    await expect(start(metadata())).rejects.toThrow(message);
    await eventually(() => expect(server.leaks().sessions).toEqual([observer.session.id]));
  });

  test("a failed start cancels a connect() that is still waiting for a server", async () => {
    const frozen = await EmbeddedServer.start();
    try {
      frozen.freeze();
      const logger = testLogger({ debug: vi.fn() });
      const imports = [quorate({ servers: frozen.connectString, logger, connectTimeoutMs: 600_000 })];
      await expect(start({ imports, controllers: [Unresolvable] })).rejects.toThrow("Unresolvable");
      await eventually(() => expect(logger.debug).toHaveBeenCalledWith("connection connecting -> closed"));
    } finally {
      await frozen.close();
    }
  });
});

describe("shutdown", () => {
  test("a job whose client the application closes logs that it has stopped, without a reason", async () => {
    class Leader {
      @RunAsLeader("/leader")
      lead() {}
    }
    const app = await start({ providers: [Leader] });
    await app.get(Client).close();
    await eventually(() => expect(logged).toHaveLength(1));
    expect(logged).toEqual(["Leader.lead stopped: the client is closed"]);
    await app.close();
  });

  test("jobs stop before, and the client closes after, the shutdown hooks of all modules", async () => {
    const seen: string[] = [];
    @Injectable()
    class Hooks {
      @WithLock("/lock")
      async note(hook: string) {
        seen.push(`${hook}: ${contenders("/leader").length} leader`);
      }
      onModuleDestroy = () => this.note("destroy");
      beforeApplicationShutdown = () => this.note("before");
      onApplicationShutdown = () => this.note("shutdown");
    }
    class Leader {
      @RunAsLeader("/leader")
      lead(term: Term) {
        return term.ended;
      }
    }
    @Module({ providers: [Hooks] })
    class Deep {}
    @Module({ imports: [Deep], providers: [Leader] })
    class Feature {}
    @Global()
    @Module({ providers: [Hooks] })
    class Shared {}

    const app = await start({ imports: [Shared, quorate(), Feature], providers: [Hooks] });
    await eventually(() => expect(contenders("/leader")).toHaveLength(1));
    await app.close();

    const expected = ["destroy: 0 leader", "before: 0 leader", "shutdown: 0 leader"];
    expect(seen).toEqual(expected.flatMap((line) => [line, line, line]));
    expect(server.leaks().sessions).toEqual([observer.session.id]);
  });

  test("close() waits for a call that holds a lock, and aborts a call that waits for it", async () => {
    const [entered, work] = [gate(), gate()];
    class Service {
      @WithLock("/lock")
      async run() {
        entered.open();
        await work.opened;
        return "done";
      }
    }
    const app = await start({ providers: [Service] });
    const holding = app.get(Service).run();
    await entered.opened;
    const waiting = app.get(Service).run();
    await eventually(() => expect(contenders("/lock")).toHaveLength(2));

    const closed = app.close();
    await expect(waiting).rejects.toMatchObject({ name: "AbortedError" });
    expect(contenders("/lock")).toHaveLength(1);
    work.open();
    expect(await holding).toBe("done");
    await closed;
  });

  describe("before onApplicationShutdown()", () => {
    let events: string[];
    let work: ReturnType<typeof gate>;

    @Controller()
    class Ledger {
      @WithLock((path: string) => path, { reentrant: true })
      async under(_path: string, callback: () => unknown) {
        await callback();
      }

      @Get()
      write(path = "/lock") {
        return this.under(path, async () => {
          events.push(`start ${path}`);
          await work.opened;
          events.push(`end ${path}`);
        });
      }
    }
    class Database {
      onApplicationShutdown = () => events.push("database closes");
    }
    @Global()
    @Module({ providers: [Database] })
    class Shared {}

    /** `finishing()` resolves when the module waits for the running methods, and so rejects a call that was waiting. */
    async function open(options = {}) {
      [events, work] = [[], gate()];
      const app = await start({ imports: [Shared, quorate(options)], controllers: [Ledger], providers: [Database] });
      const ledger = app.get(Ledger);
      await new Mutex(observer, "/taken").acquire();
      const waiting = ledger.write("/taken").catch((error: Error) => error.name);
      const finishing = async () => expect(await waiting).toBe("AbortedError");
      return { app, ledger, finishing };
    }
    const closes = ["database closes", "database closes"];

    test("close() waits for a running method, and rejects the calls that a timer starts meanwhile", async () => {
      const { app, ledger, finishing } = await open();
      const running = ledger.write();
      await eventually(() => expect(events).toEqual(["start /lock"]));
      const closed = app.close();
      await finishing();
      const late = ledger.write().catch((error: Error) => error.name);
      work.open();
      await Promise.all([running, closed]);
      expect([await late, events, logged]).toEqual(["AbortedError", ["start /lock", "end /lock", ...closes], []]);
    });

    test("close() lets a job that a hook awaits call its second locked method", async () => {
      const { app, ledger, finishing } = await open();
      const job = ledger.write("/debit").then(() => ledger.write("/credit"));
      Object.assign(ledger, { onApplicationShutdown: () => job });
      await eventually(() => expect(events).toEqual(["start /debit"]));
      const closed = app.close();
      await finishing();
      const concurrent = ledger.write("/free");
      work.open();
      await Promise.all([job, concurrent, closed]);
      expect(events).toEqual(expect.arrayContaining(["end /credit", "end /free"]));
    });

    test("close() waits for the method of a request whose caller has disconnected", async () => {
      const { app, finishing } = await open();
      await app.listen(0, "127.0.0.1");
      const request = httpGet(await app.getUrl()).on("error", () => {});
      await eventually(() => expect(events).toEqual(["start /lock"]));
      request.destroy();
      const closed = app.close();
      await finishing();
      work.open();
      await closed;
      expect(events).toEqual(["start /lock", "end /lock", ...closes]);
    });

    test("close() lets a running method finish its nested calls, both waiting and new", async () => {
      const { app, ledger, finishing } = await open();
      const other = await new Mutex(observer, "/other").acquire();
      const running = ledger.under("/lock", async () => {
        await ledger.write("/other");
        await ledger.write("/lock");
      });
      await eventually(() => expect(contenders("/other")).toHaveLength(2));
      const closed = app.close();
      work.open();
      await Promise.all([running, closed, finishing().then(() => other.release())]);
      expect(events).toEqual(["start /other", "end /other", "start /lock", "end /lock", ...closes]);
    });

    test.each([10_000, 0])("close() waits for an earlier hook's call with shutdownTimeoutMs %i", async (timeoutMs) => {
      const { app, ledger } = await open({ shutdownTimeoutMs: timeoutMs });
      let flushed: Promise<void> | undefined;
      Object.assign(ledger, { beforeApplicationShutdown: () => void (flushed = ledger.write()) });
      work.open();
      await app.close();
      await flushed;
      expect(events).toEqual(["start /lock", "end /lock", ...closes]);
    });

    test("close() stops waiting for a hanging method after shutdownTimeoutMs, and keeps the client open", async () => {
      const { app, ledger } = await open({ shutdownTimeoutMs: 20 });
      Object.assign(ledger, { onApplicationShutdown: () => ledger.under("/free", () => events.push("hook")) });
      const running = ledger.write().catch((error: Error) => error.name);
      await eventually(() => expect(events).toEqual(["start /lock"]));
      await app.close();
      expect([...events].sort()).toEqual([...closes, "hook", "start /lock"]);
      expect(logged).toEqual([expect.stringContaining("still running: Ledger.under")]);
      work.open();
      expect(await running).toBe("LeaseLostError");
    });
  });

  @Controller()
  class Routes {
    @Get("quick")
    @WithLock("/lock")
    async quick() {}

    @Get("stuck")
    @WithLock("/lock")
    stuck() {
      return new Promise(() => {});
    }
  }

  async function serve(shutdownTimeoutMs: number) {
    const app = await start({ imports: [quorate({ shutdownTimeoutMs })], controllers: [Routes] });
    await app.listen(0, "127.0.0.1");
    const url = await app.getUrl();
    const get = async (route: string) => (await fetch(`${url}/${route}`, { headers: { connection: "close" } })).status;
    return { app, get };
  }

  test("close() disables a registration before onModuleDestroy(), and still serves requests", async () => {
    const { app, get } = await serve(2_000);
    const drain = vi.spyOn(app.get(Client), "drain");
    await new ServiceRegistry(app.get(Client)).register({ name: "orders", address: "127.0.0.1", port: 80 });
    const { path } = server.leaks().ephemerals[0]!;
    let seen: unknown;
    Object.assign(app.get(Routes), {
      async onModuleDestroy() {
        const { data } = await observer.get(path);
        seen = [Buffer.from(data ?? []).toString(), await get("quick")];
      },
    });
    await app.close();
    expect(seen).toEqual([expect.stringContaining('"enabled":false'), 200]);
    expect(drain.mock.calls).toMatchObject([[{ timeoutMs: 2_000, minDurationMs: 1_000 }]]);
  });

  test("close() fails a request that still waits for a lock after shutdownTimeoutMs", async () => {
    const { app, get } = await serve(20);
    await new Mutex(observer, "/lock").acquire();
    const status = get("quick");
    await eventually(() => expect(contenders("/lock")).toHaveLength(2));
    await app.close();
    expect([await status, contenders("/lock").length]).toEqual([500, 1]);
  });

  test("close() fails and logs a request that still holds a lock after shutdownTimeoutMs", async () => {
    const { app, get } = await serve(20);
    const status = get("stuck");
    await eventually(() => expect(contenders("/lock")).toHaveLength(1));
    await app.close();
    expect([await status, contenders("/lock")]).toEqual([500, []]);
    expect(logged).toContainEqual(expect.stringContaining("still running: Routes.stuck"));
  });

  test("a shutdown hook's call rejects with AbortedError after it has waited for shutdownTimeoutMs", async () => {
    class Service extends Routes {
      onModuleDestroy = () => this.quick().catch((error: Error) => logged.push(error.name));
    }
    const app = await start({ imports: [quorate({ shutdownTimeoutMs: 20 })], providers: [Service] });
    await new Mutex(observer, "/lock").acquire();
    await app.close();
    expect(logged).toEqual(["AbortedError"]);
  });

  test("close() logs a method that outlasts shutdownTimeoutMs, and closes the client", async () => {
    const entered = gate();
    class Stuck {
      @RunAsLeader("/leader")
      lead() {
        entered.open();
        return new Promise(() => {});
      }
    }
    const app = await start({ imports: [quorate({ shutdownTimeoutMs: 20 })], providers: [Stuck] });
    await entered.opened;
    await app.close();
    expect(logged).toContainEqual(expect.stringContaining("still running: Stuck.lead"));
    expect(server.leaks().sessions).toEqual([observer.session.id]);
  });
});
