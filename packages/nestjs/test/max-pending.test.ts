import { Injectable } from "@nestjs/common";
import { Test } from "@nestjs/testing";
import { QuorateModule, WithLock } from "@quorate/nestjs";
import { describe, expect, test } from "vitest";
import { gate, start } from "./support.ts";

@Injectable()
class Locks {
  @WithLock("/a", { maxPending: 2, reentrant: true })
  async run<T>(work: () => T | Promise<T>): Promise<T> {
    return work();
  }

  @WithLock("/a", { maxPending: 2, timeoutMs: 0 })
  async ifFree(): Promise<void> {}
}

const providers = [Locks];

describe.each(
  Object.entries({
    "forRoot()": () => start({ providers }),
    "forTesting()": () => Test.createTestingModule({ imports: [QuorateModule.forTesting()], providers }).compile(),
  }),
)("maxPending with %s", (_, create) => {
  test("rejects an excess call, but neither a nested call nor a try", async () => {
    const locks = (await create()).get(Locks);
    const [held, full] = [gate(), gate()];
    const order: number[] = [];
    const append = (...values: number[]) => Promise.all(values.map((value) => locks.run(() => order.push(value))));
    const holder = locks.run(async () => {
      held.open();
      await full.opened;
      await append(1, 2, 3);
    });
    await held.opened;
    const admitted = append(4, 5);
    await expect(append(0)).rejects.toMatchObject({ code: "PENDING_LIMIT" });
    await expect(locks.ifFree()).rejects.toMatchObject({ code: "TIMEOUT" });
    full.open();
    await Promise.all([holder, admitted]);
    await append(6, 7);
    expect(order).toEqual([1, 2, 3, 4, 5, 6, 7]);
  });
});

test("@WithLock() throws on an invalid maxPending, and accepts Infinity", () => {
  for (const maxPending of [0, 1.5, NaN, "3", null] as number[])
    expect(() => WithLock("/a", { maxPending })).toThrow("maxPending must be an integer >= 1");
  expect(() => WithLock("/a", { maxPending: Infinity })).not.toThrow();
});
