import { setImmediate as nextTurn } from "node:timers/promises";
import { type DynamicModule, Injectable, Module } from "@nestjs/common";
import { Test } from "@nestjs/testing";
import { Client } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { currentLease, QuorateHealthIndicator, QuorateModule, RunAsLeader, WithLock } from "@quorate/nestjs";
import { Queue } from "@quorate/sync";
import { describe, expect, test } from "vitest";
import { observer, quorate, server } from "./support.ts";

@Injectable()
class Account {
  static balance = 0;
  terms = 0;

  constructor(readonly client: Client) {}

  @WithLock("/locks/account", { reentrant: false })
  async credit() {
    const read = Account.balance;
    await nextTurn();
    Account.balance = read + 1;
    return currentLease().fencingToken;
  }

  @RunAsLeader("/leaders/account")
  lead() {
    this.terms++;
  }
}

function rootWith(module: DynamicModule) {
  @Module({ imports: [module], providers: [Account] })
  class Root {}
  return Root;
}

class MissingSettings {
  createQuorateOptions(): never {
    throw new Error("QUORATE_CONNECT is not set");
  }
}

describe.each(
  Object.entries({
    "forRoot()": () => quorate(),
    "forRoot() without servers": () => quorate({ servers: undefined as never }),
    "forRootAsync()": () => QuorateModule.forRootAsync({ useFactory: () => ({ servers: server.connectString }) }),
    "forRootAsync() whose factory throws": () => QuorateModule.forRootAsync({ useClass: MissingSettings }),
  }),
)("with a root module that imports %s", (_, configure) => {
  test.each(["before", "after"])("forTesting() %s it opens no session, and shares its local locks", async (order) => {
    const imports = [QuorateModule.forTesting(), rootWith(configure())];
    if (order === "after") imports.reverse();
    const providers = [{ provide: "second", useClass: Account }];
    const app = await (await Test.createTestingModule({ imports, providers }).compile()).init();
    try {
      Account.balance = 0;
      const tokens = await Promise.all([app.get(Account).credit(), app.get<Account>("second").credit()]);
      expect([tokens, Account.balance, app.get(Account).terms]).toEqual([[1n, 2n], 2, 0]);
      expect(server.leaks().sessions).toEqual([observer.session.id]);
    } finally {
      await app.close();
    }
  });
});

test("under forTesting(), the root module's client throws an error that names the remedy", async () => {
  const app = await Test.createTestingModule({ imports: [rootWith(quorate()), QuorateModule.forTesting()] }).compile();
  try {
    const { client } = app.get(Account);
    expect(app.get(QuorateHealthIndicator).check().zookeeper.status).toBe("down");
    expect(() => client.get("/")).toThrow("override the Client provider");
    await expect(async () => new Mutex(client, "/lock").acquire()).rejects.toThrow("override the Client provider");
  } finally {
    await app.close();
  }
});

test("under forTesting(), a provider can construct recipes, and drain and close the client in a hook", async () => {
  @Injectable()
  class Mailer {
    readonly recipes: object[];

    constructor(readonly client: Client) {
      this.recipes = [new Queue(client, "/mail"), new Mutex(client, "/lock", { lockDelayMs: 1_000 })];
    }

    async onApplicationShutdown() {
      await this.client.drain();
      await this.client.close();
    }
  }
  const imports = [rootWith(quorate()), QuorateModule.forTesting()];
  const app = await (await Test.createTestingModule({ imports, providers: [Mailer] }).compile()).init();
  await expect(app.get(Mailer).client.close()).resolves.toBeUndefined();
  await expect(app.close()).resolves.toBeUndefined();
});

test("useMocker() does not stop forRoot() from connecting", async () => {
  const builder = Test.createTestingModule({ imports: [rootWith(quorate())] });
  const app = await builder.useMocker(() => ({})).compile();
  expect(app.get(Client).state).toBe("connected");
  await app.close();
});
