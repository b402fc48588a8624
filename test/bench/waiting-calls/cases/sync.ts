import { AtomicCounter, Barrier, CountDownLatch, DoubleBarrier, SharedValue } from "@quorate/sync";
import { type Case, completesByItself } from "../case.ts";

export const cases: Readonly<Record<string, Case>> = {
  "counter.increment()": ({ client, path }) => {
    const counter = new AtomicCounter(client, path);
    return { call: (signal) => counter.increment({ signal }), unblock: completesByItself };
  },
  "value.set()": ({ client, path }) => {
    const value = new SharedValue<number>(client, path);
    return { call: (signal, index) => value.set(index, { signal }), unblock: completesByItself };
  },
  "value.edit()": ({ client, path }) => {
    const value = new SharedValue<number>(client, path, { initial: 0 });
    return { call: (signal) => value.edit((number) => number + 1, { signal }), unblock: completesByItself };
  },
  "value.watch()": ({ client, path }) => {
    const value = new SharedValue<number>(client, path, { initial: 0 });
    const call = async (signal: AbortSignal): Promise<void> => {
      for await (const state of value.watch({ signal })) if (state.value === 1) return;
    };
    return { call, unblock: () => value.set(1) };
  },
  "barrier.wait()": async ({ client, path }) => {
    const barrier = new Barrier(client, path);
    await barrier.set();
    return { call: (signal) => barrier.wait({ signal }), unblock: () => barrier.remove() };
  },
  "latch.wait()": ({ client, path }) => {
    const latch = new CountDownLatch(client, path, { count: 10 });
    const unblock = async (): Promise<void> => {
      for (let count = 0; count < 10; count++) await latch.countDown();
    };
    return { call: (signal) => latch.wait({ signal }), unblock };
  },
  "latch.countDown()": ({ client, path }) => {
    const latch = new CountDownLatch(client, path, { count: 10_000 });
    return { call: (signal) => latch.countDown({ signal }), unblock: completesByItself };
  },
  // Ten members wait at each barrier for an eleventh.
  "doubleBarrier.enter()": ({ client, path }) => ({
    call: (signal, index) =>
      new DoubleBarrier(client, `${path}/${Math.floor(index / 10)}`, { members: 11 }).enter({ signal }),
  }),
};
