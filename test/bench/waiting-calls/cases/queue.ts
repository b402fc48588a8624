import { Queue } from "@quorate/sync";
import { type Case, completesByItself } from "../case.ts";

export const cases: Readonly<Record<string, Case>> = {
  "queue.put()": ({ client, path }) => {
    const queue = new Queue<number>(client, path);
    return { call: (signal, index) => queue.put(index, { signal }), unblock: completesByItself };
  },
  "queue.put(), full": async ({ client, path }) => {
    const queue = new Queue<number>(client, path, { maxItems: 1 });
    await queue.put(-1);
    return { call: (signal, index) => queue.put(index, { signal }) };
  },
  "queue.take()": ({ client, path, size }) => {
    const queue = new Queue<number>(client, path);
    const unblock = async (): Promise<void> => {
      for (let put = 0; put < size; put += 100) await queue.putMany(Array.from({ length: 100 }, () => put));
    };
    return { call: async (signal) => (await queue.take({ signal })).ack(), unblock };
  },
};
