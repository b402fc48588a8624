/** The watchers of `fleet.ts`. Each stands for one process, and has its own session. */
import { randomUUID } from "node:crypto";
import { posix } from "node:path";
import { type Client, connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Group, watchAlive } from "@quorate/liveness";
import { ServiceRegistry } from "@quorate/registry";
import { entryOf } from "./entry.ts";

/**
 * Opens a view of a directory, and returns a function that counts the entries in the view.
 *
 * @param member the index of the entry that the process adds first, if any
 */
type OpenView = (client: Client, path: string, member: number | undefined) => Promise<() => number>;

const watchers = new Map<number, { readonly client: Client; readonly size: () => number }>();

/** Consumes the items in the background. They end when the client is closed. */
async function consume<T>(items: AsyncIterable<T>, take: (item: T) => void): Promise<void> {
  for await (const item of items) take(item);
}

function starter(open: OpenView) {
  return async (servers: string, path: string, index: number, isMember: number): Promise<object> => {
    const client = await connect(servers, { sessionTimeoutMs: 30_000 });
    watchers.set(index, { client, size: await open(client, path, isMember === 1 ? index : undefined) });
    return {};
  };
}

export const fleetCommands = {
  discover: starter(async (client, path, member) => {
    const name = posix.basename(path);
    const registry = new ServiceRegistry(client, { basePath: posix.dirname(path) });
    if (member !== undefined) await registry.register({ name, address: `10.0.0.${member}`, port: 8080 });
    const service = await registry.discover(name);
    return () => service.instances.length;
  }),

  watchGroup: starter(async (client, path, member) => {
    const group = new Group(client, path);
    if (member !== undefined) await group.join(randomUUID(), entryOf(member));
    let size = 0;
    void consume(group.watch(), (event) => {
      if (event.type === "snapshot") size = event.members.length;
      else if (event.type !== "updated") size += event.type === "joined" ? 1 : -1;
    });
    return () => size;
  }),

  watchAlive: starter(async (client, path) => {
    const alive = new Set<string>();
    void consume(watchAlive(client, path, { mode: "children" }), (liveness) => {
      if (liveness.status === "alive") alive.add(liveness.path);
      else alive.delete(liveness.path);
    });
    return () => alive.size;
  }),

  /** The view has only the leader. */
  observe: starter(async (client, path) => {
    let size = 0;
    void consume(new LeaderLatch(client, path).observe(), (leader) => {
      size = leader === undefined ? 0 : 1;
    });
    return () => size;
  }),

  /** Closes the session, which also deletes its entry. */
  async stopWatcher(_servers: string, _path: string, index: number): Promise<object> {
    await watchers.get(index)?.client.close();
    watchers.delete(index);
    return {};
  },

  viewSizes: async (): Promise<object> => ({ sizes: [...watchers.values()].map(({ size }) => size()) }),
};
