import { once } from "node:events";
import { Controller, Get, Injectable, Param, Scope, SetMetadata } from "@nestjs/common";
import { Client, LeaseLostError, TimeoutError } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { currentLease, WithLock } from "@quorate/nestjs";
import { of } from "rxjs";
import { contenders, eventually, gate, observer, server, start } from "./support";

@Injectable()
class Locks {
  @WithLock((path: string) => path)
  async under<T>(_path: string, work: () => T | Promise<T>): Promise<T> {
    return work();
  }

  @WithLock("/fixed", { timeoutMs: 50 })
  async impatient(): Promise<void> {}
}

const startLocks = async (): Promise<Locks> => (await start({ providers: [Locks] })).get(Locks);

test("two applications in one process use their own sessions and exclude each other", async () => {
  const apps = [await start({ providers: [Locks] }), await start({ providers: [Locks] })];
  const work = gate();
  const entered: bigint[] = [];
  const calls = apps.map((app) =>
    app.get(Locks).under("/a", () => {
      entered.push(currentLease().fencingToken);
      return work.opened;
    }),
  );
  await eventually(() => expect([contenders("/a").length, entered.length]).toEqual([2, 1]));
  const sessions = contenders("/a").map(({ sessionId }) => sessionId);
  expect(new Set(sessions)).toEqual(new Set(apps.map((app) => app.get(Client).session.id)));
  work.open();
  await Promise.all(calls);
  expect(entered[1] > entered[0]).toBe(true);
  expect(contenders("/a")).toEqual([]);
});

test("a nested call with the same path shares the lock, and one with another path has its own lease", async () => {
  const locks = await startLocks();
  const token = (): bigint => currentLease().fencingToken;
  const [outer, same, other, after] = await locks.under("/a", async () => [
    token(),
    await locks.under("/b", () => locks.under("/a", token)),
    await locks.under("/b", token),
    token(),
  ]);
  expect([same === outer, other === outer, after === outer]).toEqual([true, false, true]);
});

test("a nested call that outlives its caller keeps the lock", async () => {
  const locks = await startLocks();
  const work = gate();
  const { nested } = await locks.under("/a", () => ({ nested: locks.under("/a", () => work.opened) }));
  expect(contenders("/a")).toHaveLength(1);
  work.open();
  await nested;
  expect(contenders("/a")).toEqual([]);
});

test("a call rejects with the method's error and releases the lock", async () => {
  const locks = await startLocks();
  await expect(locks.under("/a", () => Promise.reject(new Error("no stock")))).rejects.toThrow("no stock");
  expect(contenders("/a")).toEqual([]);
});

test("a call rejects with TimeoutError after timeoutMs", async () => {
  const locks = await startLocks();
  await new Mutex(observer, "/fixed").run(() => expect(locks.impatient()).rejects.toBeInstanceOf(TimeoutError));
});

test("a session expiry aborts the lease, rejects the call and its nested calls, and allows the next call", async () => {
  const locks = await startLocks();
  const nested = jest.fn();
  const call = locks.under("/a", async () => {
    const aborted = once(currentLease().signal, "abort");
    server.expireSession(contenders("/a")[0].sessionId);
    await aborted;
    await locks.under("/a", nested);
  });
  await expect(call).rejects.toBeInstanceOf(LeaseLostError);
  expect(nested).not.toHaveBeenCalled();
  expect(await locks.under("/a", () => contenders("/a").length)).toBe(1);
});

test("a call rejects if the method returns an Observable or a generator", async () => {
  const locks = await startLocks();
  await expect(locks.under("/a", () => of(1))).rejects.toThrow("got an Observable");
  await expect(locks.under("/a", async function* () {})).rejects.toThrow("got a generator");
});

test.each([Scope.DEFAULT, Scope.REQUEST])("routes keep their metadata in either order, in scope %d", async (scope) => {
  @Controller({ scope })
  class Routes {
    @Get("outer/:id")
    @WithLock((id: string) => `/${id}`)
    async outer(@Param("id") id: string) {
      return contenders(`/${id}`).length;
    }

    @WithLock((id: string) => `/${id}`)
    @SetMetadata("role", "admin")
    @Get("inner/:id")
    async inner(@Param("id") id: string) {
      return contenders(`/${id}`).length;
    }
  }
  const app = await start({ controllers: [Routes] });
  await app.listen(0, "127.0.0.1");
  for (const route of ["outer", "inner"]) {
    expect(await (await fetch(`${await app.getUrl()}/${route}/a`)).text()).toBe("1");
  }
  expect(Reflect.getMetadata("role", Routes.prototype.inner)).toBe("admin");
  expect(Routes.prototype.inner.name).toBe("inner");
});

test("subclasses, transient providers and instances from useFactory take the lock", async () => {
  @Injectable({ scope: Scope.TRANSIENT })
  class Derived extends Locks {}
  const app = await start({ providers: [Derived, { provide: Locks, useFactory: () => new Locks() }] });
  for (const locks of [await app.resolve(Derived), app.get(Locks)]) {
    expect(await locks.under("/a", () => contenders("/a").length)).toBe(1);
  }
});

test("misuse fails with an error that names the mistake", async () => {
  await expect(new Locks().impatient()).rejects.toThrow("Locks.impatient has @WithLock() and must be called on");
  await expect(start({ imports: [], providers: [Locks] })).rejects.toThrow("QuorateModule.forRoot()");
  expect(() => currentLease()).toThrow("inside a method with @WithLock()");
  expect(() => WithLock("relative")).toThrow('"relative"');
  expect(() => WithLock("/a", { timeout: 1 } as object)).toThrow("timeoutMs");
  expect(() => WithLock("/a")(Locks, "create", { value() {} })).toThrow("must be an instance method");
});
