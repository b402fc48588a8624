import type { Client } from "@quorate/core";
import { sharedState } from "@quorate/core/internal";
import { describe, expect, it, vi } from "vitest";
import { rejection, trackSettled } from "../../../test/support/fake/turns.ts";
import { type Lock, Mutex, PendingLimitError, Semaphore } from "../src/index.ts";
import { blocked, outcomeOf } from "./support/calls.ts";
import { type Contender, serveAll } from "./support/contender.ts";
import { withThreeContenders } from "./support/three-contenders.ts";

let a: Contender;
let b: Contender;

withThreeContenders(({ contenders }) => {
  [a, b] = contenders;
});

const kinds: Record<string, (client: Client, path: string, maxPending: number) => Lock> = {
  "a mutex": (client, path, maxPending) => new Mutex(client, path, { maxPending }),
  "a reentrant mutex": (client, path, maxPending) => new Mutex(client, path, { maxPending, reentrant: true }),
  "a mutex with handOffs": (client, path, maxPending) => new Mutex(client, path, { maxPending, handOffs: 4 }),
  "a semaphore": (client, path, maxPending) => new Semaphore(client, path, { maxPending, limit: 1 }),
};

/** The states of the calls after the delay of a rejection. No request is served meanwhile. */
async function statesOf(...calls: Promise<unknown>[]): Promise<string[]> {
  const tracked = calls.map((call) => trackSettled(call));
  await vi.advanceTimersByTimeAsync(0);
  return tracked.map(({ state }) => state);
}

describe.each(Object.entries(kinds))("maxPending of %s", (_, create) => {
  const lock = (maxPending = 1): Lock => create(a.client, "/l", maxPending);

  it("rejects excess calls without a request, and keeps the order of the admitted calls", async () => {
    const holder = await outcomeOf(a, lock(3).acquire());
    const order: number[] = [];
    const admitted = await blocked(a, Promise.all([0, 1, 2].map((index) => lock(3).run(() => order.push(index)))));
    const sent = a.session.log.length;
    // The fake timers never advance.
    const errors = await Promise.all([{}, { timeoutMs: 1_000 }].map((call) => rejection(lock(3).acquire(call))));
    await serveAll(a);
    expect(a.session.log).toHaveLength(sent);
    for (const error of errors) {
      expect(error).toBeInstanceOf(PendingLimitError);
      expect(error).toMatchObject({ code: "PENDING_LIMIT", path: "/l", retryable: true });
    }
    await outcomeOf(a, Promise.all([holder.release(), admitted.promise]));
    expect(order).toEqual([0, 1, 2]);
    await outcomeOf(a, lock().acquire());
  });

  it("rejects an excess call without a request although its timeout passes first", async () => {
    await outcomeOf(a, lock().acquire());
    await blocked(a, lock().acquire());
    const sent = a.session.log.length;
    const excess = rejection(lock().acquire({ timeoutMs: 1 }));
    vi.advanceTimersByTime(1);
    expect(await outcomeOf(a, excess)).toBeInstanceOf(PendingLimitError);
    expect(a.session.log).toHaveLength(sent);
  });

  it("keeps no entry for a key whose calls have ended", async () => {
    const calls = ["/x", "/y", "/y"].map((path) => create(a.client, path, 2).run(() => {}));
    const paths = sharedState("pending-calls", () => new WeakMap<object, Map<string, unknown>>()).get(a.client.closed);
    expect(paths?.size).toBe(2);
    await outcomeOf(a, Promise.all(calls));
    expect(paths?.size).toBe(0);
  });

  it("counts each client and each path separately", async () => {
    const locks = [lock(), create(a.client, "/other", 1), create(b.client, "/l", 1), lock()];
    expect(await statesOf(...locks.map((one) => one.acquire()))).toEqual(["pending", "pending", "pending", "failed"]);
  });

  it("counts a proxy of the client as that client", async () => {
    const proxy = new Proxy(a.client, { get: (client, key) => Reflect.get(client, key) });
    expect(await statesOf(lock().acquire())).toEqual(["pending"]);
    await expect(create(proxy, "/l", 1).acquire()).rejects.toThrow(PendingLimitError);
  });

  it("rejects although a mock of setTimeout() never fires", async () => {
    await statesOf(lock().acquire());
    const { setTimeout } = globalThis;
    Object.assign(globalThis, { setTimeout() {} });
    const excess = lock().acquire();
    Object.assign(globalThis, { setTimeout });
    await expect(excess).rejects.toThrow(PendingLimitError);
  });

  it("neither counts nor rejects a try", async () => {
    await outcomeOf(a, lock().acquire());
    const first = lock().tryAcquire();
    expect(await statesOf(lock().acquire())).toEqual(["pending"]);
    expect(await outcomeOf(a, Promise.all([first, lock().tryAcquire()]))).toEqual([undefined, undefined]);
    const zero = rejection(lock().acquire({ timeoutMs: 0 }));
    await serveAll(a);
    await vi.advanceTimersByTimeAsync(1);
    expect(await outcomeOf(a, zero)).toMatchObject({ code: "TIMEOUT" });
  });

  it.each(["a timeout", "an abort"])("admits one call right after %s, while the server is silent", async (end) => {
    await outcomeOf(b, create(b.client, "/l", 1).acquire());
    // After another waiter, a call's timeout is extended.
    await blocked(b, create(b.client, "/l", 1).acquire());
    const controller = new AbortController();
    await blocked(a, lock().acquire({ timeoutMs: 50, signal: controller.signal }));
    if (end === "an abort") controller.abort();
    else await vi.advanceTimersByTimeAsync(50);
    expect(await statesOf(lock().acquire(), lock().acquire())).toEqual(["pending", "failed"]);
    await serveAll(a);
    expect(await statesOf(lock().acquire())).toEqual(["failed"]);
  });

  it("lets the event loop run before it rejects", async () => {
    await statesOf(lock().acquire());
    const excess = trackSettled(lock().acquire());
    for (let microtask = 0; microtask < 1_000; microtask++) await Promise.resolve();
    expect(excess.state).toBe("pending");
    await expect(excess.promise).rejects.toThrow("maxPending is 1");
  });

  it("sets no limit with Infinity", async () => {
    expect(await statesOf(...[1, 2, 3].map(() => lock(Infinity).acquire()))).not.toContain("failed");
  });

  it.each([0, -1, 1.5, NaN, -Infinity, "3", null])("makes the constructor throw if it is %s", (value) => {
    expect(() => lock(value as number)).toThrow("maxPending must be an integer >= 1, got");
  });
});

describe("maxPending with an owner", () => {
  it("admits reentrant calls under a held lock while the limit is reached", async () => {
    const mutex = new Mutex(a.client, "/l", { reentrant: true, maxPending: 1 });
    await outcomeOf(a, mutex.acquire({ owner: "holder" }));
    await blocked(a, mutex.acquire());
    expect(await Promise.all([1, 2].map((value) => mutex.run(() => value, { owner: "holder" })))).toEqual([1, 2]);
  });

  it("rejects all excess calls of a waiting owner together", async () => {
    const mutex = new Mutex(a.client, "/l", { reentrant: true, maxPending: 2 });
    const states = await statesOf(...Array.from({ length: 50 }, () => mutex.acquire({ owner: "waiter" })));
    expect(states).toEqual(["pending", "pending", ...Array<string>(48).fill("failed")]);
  });
});
