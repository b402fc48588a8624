import { setImmediate as nextTurn } from "node:timers/promises";
import { Injectable } from "@nestjs/common";
import { Test } from "@nestjs/testing";
import { Client } from "@quorate/core";
import { currentLease, QuorateModule, RunAsLeader, WithLock } from "@quorate/nestjs";
import { AppModule } from "../src/app.module";

@Injectable()
class Account {
  balance = 0;
  terms = 0;

  @WithLock("/locks/account", { reentrant: true })
  async credit() {
    const read = this.balance;
    await nextTurn();
    this.balance = read + 1;
    return currentLease();
  }

  @WithLock("/locks/account")
  async creditTwice() {
    return Promise.all([this.credit(), this.credit()]);
  }

  @WithLock("/locks/account")
  async write() {
    await currentLease().transaction().commit();
  }

  @WithLock("/locks/account", { reentrant: false, timeoutMs: 20 })
  async audit(): Promise<void> {
    await this.audit();
  }

  @RunAsLeader("/leaders/account")
  lead() {
    this.terms++;
  }
}

const imports = [QuorateModule.forTesting()];
const factory = { provide: Account, useFactory: async () => new Account() };

describe.each(
  Object.entries({
    "forTesting()": () => Test.createTestingModule({ imports, providers: [Account] }),
    "forTesting() and useFactory": () => Test.createTestingModule({ imports, providers: [factory] }),
    "useMocker()": () => Test.createTestingModule({ providers: [Account] }).useMocker(() => ({})),
    "useMocker() with automatic mocks": () =>
      Test.createTestingModule({ providers: [Account] }).useMocker(
        () => new Proxy({}, { get: (_, key) => (key === "then" ? undefined : jest.fn()) }),
      ),
  }),
)("without a server, with %s", (_, builder) => {
  const create = async (): Promise<Account> => (await builder().compile()).get(Account);

  test("locked methods run one at a time, and nested calls share the fencing token", async () => {
    const account = await create();
    const leases = await Promise.all([account.credit(), account.creditTwice(), account.credit()]);
    expect(account.balance).toBe(4);
    expect(leases.flat().map(({ fencingToken }) => fencingToken)).toEqual([1n, 2n, 2n, 3n]);
    expect(() => leases[0].assertHeld()).toThrow("was released");
  });

  test("a nested call with reentrant: false rejects with TimeoutError", async () => {
    await expect((await create()).audit()).rejects.toMatchObject({ name: "TimeoutError" });
  });

  test("transaction() throws an error that names the remedy", async () => {
    await expect((await create()).write()).rejects.toThrow("EmbeddedServer");
  });

  test("a leader method runs only when the test calls it", async () => {
    const module = await (await builder().compile()).init();
    module.get(Account).lead();
    await module.close();
    expect(module.get(Account).terms).toBe(1);
  });
});

test("the errors of a test without the module name forTesting()", async () => {
  await expect(new Account().credit()).rejects.toThrow("QuorateModule.forTesting()");
  await expect(Test.createTestingModule({ providers: [Account] }).compile()).rejects.toThrow("forTesting()");
});

test("the example's root module starts and stops with forTesting() and an overridden Client", async () => {
  const create = jest.fn();
  const module = await Test.createTestingModule({ imports: [AppModule, QuorateModule.forTesting()] })
    .overrideProvider(Client)
    .useValue({ create })
    .compile();
  await (await module.createNestApplication().init()).close();
  expect(create).toHaveBeenCalledTimes(1);
});
