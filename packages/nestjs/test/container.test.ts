/**
 * `container.ts` uses internals of Nest's injector. Each group names one, and has a test that fails without it. Other
 * files cover these:
 *
 * - `isFactory`, a factory's `metatype` and `getStaticTransientInstances()`: the factories of with-lock.test.ts
 * - `isDependencyTreeStatic()` and `isTransient`: the classes of jobs.test.ts that are not singletons
 * - a module's `providers`, by token: root-module.test.ts
 */
import { Controller, Global, Inject, Injectable, Module, Scope, UseGuards } from "@nestjs/common";
import { ModulesContainer } from "@nestjs/core";
import { Client } from "@quorate/core";
import type { Term } from "@quorate/leader";
import { QuorateModule, RunAsLeader, WithLock } from "@quorate/nestjs";
import { describe, expect, test } from "vitest";
import { contenders, eventually, gate, observer, quorate, server, start } from "./support.ts";

class Locked {
  @WithLock("/lock")
  async countContenders() {
    return contenders("/lock").length;
  }
}

class Leader {
  @RunAsLeader("/leader")
  lead(term: Term) {
    return term.ended;
  }

  canActivate() {
    return true;
  }
}

describe("a module's metatype, distance and hooksPriority", () => {
  const configurations = {
    "forRoot()": () => quorate(),
    "forRootAsync()": () => QuorateModule.forRootAsync({ inject: ["servers"], useFactory: (servers) => ({ servers }) }),
  };

  describe.each(Object.entries(configurations))("with %s", (_, configure) => {
    test.each(["before", "after"])(
      "close() stops the jobs first and closes the client last if a global module is imported %s it",
      async (position) => {
        const seen: string[] = [];
        // The hooks inject nothing, because a dependency on the client would itself order the modules.
        class Hooks {
          onModuleDestroy() {
            seen.push(`${contenders("/leader").length} leaders`);
          }

          onApplicationShutdown() {
            seen.push(app.get(Client).state);
          }
        }
        @Global()
        @Module({ providers: [Hooks, { provide: "servers", useValue: server.connectString }], exports: ["servers"] })
        class Settings {}

        const imports = position === "before" ? [Settings, configure()] : [configure(), Settings];
        const app = await start({ imports, providers: [Hooks, Leader] });
        await eventually(() => expect(contenders("/leader")).toHaveLength(1));
        await app.close();
        expect(seen).toEqual(["0 leaders", "0 leaders", "connected", "connected"]);
      },
    );
  });
});

describe("a module's providers, controllers and injectables", () => {
  @Controller()
  class LeadingController extends Leader {}
  @Controller()
  @UseGuards(Leader)
  class Guarded {}

  test.each(
    Object.entries({
      provider: { providers: [Leader] },
      controller: { controllers: [LeadingController] },
      guard: { controllers: [Guarded] },
    }),
  )("@RunAsLeader() starts in a %s", async (_, metadata) => {
    await start(metadata);
    await eventually(() => expect(contenders("/leader")).toHaveLength(1));
  });
});

describe("a provider's instance", () => {
  test("@WithLock() takes the lock in an instance from useValue", async () => {
    const locked = new Locked();
    await start({ providers: [{ provide: Locked, useValue: locked }] });
    expect(await locked.countContenders()).toBe(1);
  });
});

describe("a provider's settlementSignal", () => {
  test("@WithLock() takes the lock in an instance from a factory that is still running when the client connects", async () => {
    const connected = gate();
    const providers = [
      { provide: Locked, useFactory: () => connected.opened.then(() => new Locked()) },
      { provide: "connected", inject: [Client], useFactory: (client: Client) => client.sync("/").then(connected.open) },
    ];
    const app = await start({ providers });
    expect(await app.get(Locked).countContenders()).toBe(1);
  });

  @Injectable()
  class Failing {
    constructor(@Inject(Client) readonly client: Client) {
      throw new Error("no database");
    }

    canActivate() {
      return true;
    }
  }
  @Controller()
  class FailingController extends Failing {}
  @Controller()
  @UseGuards(Failing)
  class Guarded {}
  @Injectable({ scope: Scope.REQUEST })
  class PerRequest {}
  @Injectable({ scope: Scope.TRANSIENT })
  class PerConsumer {
    constructor(@Inject(PerRequest) readonly request: PerRequest) {}
  }

  test.each(
    Object.entries({
      provider: { providers: [Failing] },
      guard: { controllers: [Guarded] },
      controller: { controllers: [FailingController] },
      "controller whose module has providers of other scopes": {
        providers: [PerRequest, PerConsumer],
        controllers: [FailingController],
      },
    }),
  )("the start leaves no session after an error in the constructor of a %s", async (_, metadata) => {
    await expect(start(metadata)).rejects.toThrow("no database");
    await eventually(() => expect(server.leaks().sessions).toEqual([observer.session.id]));
  });
});

// No test of behaviour fails if these two properties are undefined, so this test reads them.
test("the wrapper of a request-scoped provider has its scope, and its class as metatype", async () => {
  @Injectable({ scope: Scope.REQUEST })
  class PerRequest {}
  const app = await start({ providers: [PerRequest] });
  const wrappers = [...app.get(ModulesContainer).values()].flatMap(({ providers }) => providers.get(PerRequest) ?? []);
  expect(wrappers.map(({ scope, metatype }) => [scope, metatype])).toEqual([[Scope.REQUEST, PerRequest]]);
});
