import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { type Client, connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { simulate } from "@quorate/testing/simulation";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { zookeeperForTest } from "../../support/zookeeper.ts";

const textAt = async (client: Client, path: string): Promise<string> =>
  Buffer.from((await client.get(path)).data ?? []).toString();

test.for(["set", "commit"] as const)(
  "a suspended client applies a set() and a lease's commit() in call order, with %s() first",
  async (first) => {
    const { server, open } = await zookeeperForTest({ listen: true });
    const client = await open();
    await client.create("/status");
    await using lease = await new Mutex(client, "/lock").acquire();
    const set = (text: string) => client.set("/status", text);
    const commit = (text: string) => lease.transaction().set("/status", text).commit();
    const [earlier, later] = first === "set" ? [set, commit] : [commit, set];
    let writes: Promise<unknown> | undefined;
    const onState = (): void => {
      if (client.state === "suspended") writes ??= Promise.all([earlier("running"), later("done")]);
    };
    subscribe("quorate:state", onState);
    onTestFinished(() => void unsubscribe("quorate:state", onState));
    server.dropConnections();
    await eventually(() => expect(writes).toBeDefined());
    await writes;
    expect(await textAt(client, "/status")).toBe("done");
  },
);

test.for(["client", "session"] as const)(
  "create() with parents stores its data although the %s is creating a child",
  (creator) =>
    simulate({ seed: 1 }, async (world) => {
      const client = await connect(world.ensemble({ members: 1 }).connectString);
      const other = creator === "client" ? client : client.session;
      await Promise.all([
        other.create("/a/b/c/d", "d", { parents: true }),
        client.create("/a/b", "b", { parents: true }),
        other.create("/a/b/c", "c", { parents: true }),
      ]);
      const stored = await Promise.all(["/a/b", "/a/b/c", "/a/b/c/d"].map((path) => textAt(client, path)));
      expect(stored).toEqual(["b", "c", "d"]);
    }),
);

test("create() with parents stores its data although an earlier create of that path is aborted", () =>
  simulate({ seed: 1 }, async (world) => {
    const client = await connect(world.ensemble({ members: 1 }).connectString);
    const stop = new AbortController();
    const calls = Promise.allSettled([
      client.create("/a/b", "aborted", { parents: true, signal: stop.signal }),
      client.create("/a/b", "b", { parents: true }),
      client.create("/a/b/c", "c", { parents: true }),
    ]);
    stop.abort();
    await calls;
    expect([await textAt(client, "/a/b"), await textAt(client, "/a/b/c")]).toEqual(["b", "c"]);
  }));
