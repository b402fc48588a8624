import { EphemeralNode, Group, watchAlive } from "@quorate/liveness";
import { ServiceRegistry } from "@quorate/registry";
import { Schedule } from "@quorate/schedule";
import { Shards } from "@quorate/shards";
import { type Case, completesByItself } from "../case.ts";

export const cases: Readonly<Record<string, Case>> = {
  "schedule.run()": ({ client, path }) => ({
    call: (signal, index) => new Schedule(client, path, { cron: "@yearly", id: `p${index}` }).run(() => {}, { signal }),
  }),
  "shards.run()": ({ client, path }) => ({
    call: (signal, index) => new Shards(client, path, { count: 16, id: `m${index}` }).run(() => {}, { signal }),
  }),
  "shards.watch()": ({ client, path }) => {
    const shards = new Shards(client, path, { count: 16 });
    return { call: (signal) => drain(shards.watch({ signal })) };
  },
  "node.set()": async ({ client, path }) => {
    const node = await EphemeralNode.keep(client, path);
    return { call: (signal, index) => node.set(String(index), { signal }), unblock: completesByItself };
  },
  "group.join()": ({ client, path }) => {
    const group = new Group(client, path);
    return { call: (signal, index) => group.join(`m${index}`, null, { signal }), unblock: completesByItself };
  },
  "group.watch()": ({ client, path }) => {
    const group = new Group(client, path);
    return { call: (signal) => drain(group.watch({ signal })) };
  },
  "watchAlive()": ({ client, path }) => ({ call: (signal) => drain(watchAlive(client, path, { signal })) }),
  "service.waitFor()": async ({ client, path }) => {
    const registry = new ServiceRegistry(client, { basePath: path });
    const service = await registry.discover("orders");
    return {
      call: (signal) => service.waitFor({ signal }),
      unblock: () => registry.register({ name: "orders", address: "10.0.0.1", port: 80 }),
    };
  },
};

async function drain(items: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of items);
}
