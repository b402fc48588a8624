import { once } from "node:events";
import { Injectable } from "@nestjs/common";
import { Test } from "@nestjs/testing";
import { currentLease, QuorateModule, WithLock } from "@quorate/nestjs";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { contenders, eventually, gate, start } from "./support.ts";

@Injectable()
class Locks {
  @WithLock("/a", { runTimeoutMs: 50, reentrant: true })
  async timed<T>(work: () => T | Promise<T>): Promise<T> {
    return work();
  }

  @WithLock("/a", { reentrant: true })
  async untimed<T>(work: () => T | Promise<T>): Promise<T> {
    return work();
  }

  @WithLock("/a", { timeoutMs: 100 })
  async impatient(): Promise<void> {}
}

const timeout = { code: "TIMEOUT", op: "run" };

// With the clock stopped, only its timer ends a run. A stall of 50 ms would otherwise end it before a nested call starts.
beforeEach(() => {
  const now = performance.now();
  vi.spyOn(performance, "now").mockReturnValue(now);
});
afterEach(() => vi.restoreAllMocks());

async function localLocks(): Promise<Locks> {
  const module = Test.createTestingModule({ imports: [QuorateModule.forTesting()], providers: [Locks] });
  return (await module.compile()).get(Locks);
}

describe.each(
  Object.entries({
    "forRoot()": async () => (await start({ providers: [Locks] })).get(Locks),
    "forTesting()": localLocks,
  }),
)("runTimeoutMs with %s", (_, create) => {
  test("rejects the call, aborts nested leases, and keeps the lock until the method stops", async () => {
    const locks = await create();
    const work = gate();
    let reason: unknown;
    const call = locks.timed(() =>
      locks.untimed(async () => {
        const { signal } = currentLease();
        if (!signal.aborted) await once(signal, "abort");
        reason = signal.reason;
        await work.opened;
      }),
    );
    await expect(call).rejects.toMatchObject(timeout);
    await expect(locks.impatient()).rejects.toMatchObject({ code: "TIMEOUT", op: "acquire" });
    expect(reason).toMatchObject(timeout);
    vi.restoreAllMocks();
    work.open();
    await locks.untimed(() => {});
    await eventually(() => expect(contenders("/a")).toEqual([]));
  });

  test("does not count the wait for the lock", async () => {
    const locks = await create();
    const work = gate();
    const calls = [locks.untimed(() => work.opened), locks.timed(() => "done")];
    await expect(locks.impatient()).rejects.toMatchObject({ op: "acquire" });
    work.open();
    expect(await Promise.all(calls)).toEqual([undefined, "done"]);
  });
});

test("runTimeoutMs with forTesting() releases the lock of a nested call that hangs", async () => {
  const locks = await localLocks();
  await expect(locks.timed(() => locks.untimed(() => new Promise(() => {})))).rejects.toMatchObject(timeout);
  expect(await locks.untimed(() => "next")).toBe("next");
});

test("@WithLock() throws on an invalid runTimeoutMs", () => {
  expect(() => WithLock("/a", { runTimeoutMs: 0 })).toThrow("runTimeoutMs must be");
});
