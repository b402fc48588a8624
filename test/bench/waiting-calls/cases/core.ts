import { type Case, completesByItself } from "../case.ts";

export const cases: Readonly<Record<string, Case>> = {
  "client.get()": async ({ client, path }) => {
    await client.create(path);
    return { call: (signal) => client.get(path, { signal }), unblock: completesByItself };
  },
  "client.set()": async ({ client, path }) => {
    await client.create(path);
    return { call: (signal) => client.set(path, "1", { signal }), unblock: completesByItself };
  },
};
