import { ConfigTree, ConfigWatcher } from "@quorate/config";
import { type Case, completesByItself } from "../case.ts";

function edits(history: number | undefined): Case {
  return async ({ client, path }) => {
    const config = await ConfigWatcher.open(client, path, { default: 0 as unknown, history });
    return { call: (signal) => config.edit((n) => Number(n) + 1, { signal }), unblock: completesByItself };
  };
}

export const cases: Readonly<Record<string, Case>> = {
  "config.edit()": edits(undefined),
  "config.edit() with history": edits(20),
  "config.set()": async ({ client, path }) => {
    const config = await ConfigWatcher.open(client, path, { default: 0 as unknown });
    return { call: (signal, index) => config.set(index, { signal }), unblock: completesByItself };
  },
  "config.watch()": async ({ client, path }) => {
    const config = await ConfigWatcher.open(client, path, { default: 0 as unknown });
    const call = async (signal: AbortSignal): Promise<void> => {
      for await (const { value } of config.watch({ signal })) if (value === 1) return;
    };
    return { call, unblock: () => config.set(1) };
  },
  "config tree.watch()": async ({ client, path }) => {
    const keys = Object.fromEntries(Array.from({ length: 1_000 }, (_, index) => [`key${index}`, index]));
    const tree = await ConfigTree.open(client, path, { default: keys });
    const call = async (signal: AbortSignal): Promise<void> => {
      for await (const { value } of tree.watch({ signal })) if (value["done"] === true) return;
    };
    return { call, unblock: () => client.create(`${path}/done`, "true", { parents: true }) };
  },
  "ConfigWatcher.open() of a missing config": ({ client, path }) => ({
    call: async (signal) => (await ConfigWatcher.open(client, path, { signal })).close(),
    unblock: () => client.create(path, "1", { parents: true }),
  }),
  "ConfigTree.open() of a missing config": ({ client, path }) => ({
    call: async (signal) => (await ConfigTree.open(client, path, { signal })).close(),
    unblock: () => client.create(path, "{}", { parents: true }),
  }),
};
