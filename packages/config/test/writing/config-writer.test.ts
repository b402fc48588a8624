import { type Client, connect } from "@quorate/core";
import { simulate, type World } from "@quorate/testing/simulation";
import { expect, test, vi } from "vitest";
import * as z from "zod";
import { beforeNextCommit } from "../../../../test/support/client/before-next-commit.ts";
import { sleep } from "../../../../test/support/sleep.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import type { SimulatedWorld } from "../../../testing/src/simulation/world.ts";
import { ConfigWatcher, type SetOptions } from "../../src/index.ts";

const path = "/app";

interface Fixture {
  readonly world: World;
  /** Watches a znode that holds 1, through `client`. */
  readonly config: ConfigWatcher;
  /** Connected to a follower. */
  readonly client: Client;
  /** Connected to the leader. */
  readonly operator: Client;
  /** The link from the leader to that follower. */
  readonly link: { delayMs: number };
}

function withLaggingFollower(options: object, callback: (fixture: Fixture) => Promise<void>) {
  return simulate({ seed: 1 }, async (world) => {
    const ensemble = world.ensemble();
    await world.run("2s");
    const { leader } = ensemble;
    const follower = ensemble.members.find((member) => member !== leader);
    if (leader === undefined || follower === undefined) throw new Error("the ensemble has no leader");
    const [operator, client] = [await connect(`${leader.name}:2181`), await connect(`${follower.name}:2181`)];
    await client.create(path, "1");
    const config = await ConfigWatcher.open(client, path, options);
    const link = (world as SimulatedWorld).network.link(leader.host, follower.host);
    link.delayMs = 30;
    await world.run(100);
    await callback({ world, config, client, operator, link });
  });
}

async function stored(client: Client): Promise<string> {
  return Buffer.from((await client.get(path)).data ?? []).toString();
}

const recreate = (client: Client) => client.transaction().delete(path).create(path, "50").commit();
const fail = () => Promise.reject(new Error("no such tenant"));

/** Each call writes 1. `rollback()` needs an earlier write that has recorded version 0. */
const writes = {
  set: (config: ConfigWatcher, options: SetOptions) => config.set(1, options),
  edit: (config: ConfigWatcher, options: SetOptions) => config.edit(() => 1, options),
  rollback: (config: ConfigWatcher, options: SetOptions) => config.rollback(0, options),
};
const ops = ["set", "edit", "rollback"] as const;
const conditionalOps = ["set", "rollback"] as const;

/** Opens a watcher whose schema takes a second for the value 1, once that value is stored. */
async function openSlowReader({ config, client }: Fixture): Promise<ConfigWatcher> {
  await config.set(2);
  const validate = async (value: unknown) => {
    await sleep(1);
    if (value === 1 && config.value === 1) await sleep(1_000);
    return { value };
  };
  const schema = { "~standard": { version: 1, vendor: "test", validate } } as const;
  return ConfigWatcher.open(client, path, { schema, history: 5 });
}

test.for(ops)("%s() with a timeout resolves after a slow schema has accepted the write", (op) =>
  withLaggingFollower({ history: 5 }, async (fixture) => {
    const config = await openSlowReader(fixture);
    await writes[op](config, { timeoutMs: 20_000 });
    expect(config.value).toBe(1);
  }),
);

test.for(ops)("%s() resolves at its timeout if the write is applied but not yet published", (op) =>
  withLaggingFollower({ history: 5 }, async (fixture) => {
    const config = await openSlowReader(fixture);
    const { value } = await writes[op](config, { timeoutMs: 500 });
    expect([value, config.value]).toEqual([1, 2]);
  }),
);

test.for(ops)("%s() rejects as not applied after a timeout, an abort or the client's close()", (op) =>
  withLaggingFollower({ history: 5 }, async ({ config, client, operator }) => {
    await config.set(2);
    const error = (code: string) => ({ code, op, path, outcome: "not-applied" });
    await expect(writes[op](config, { timeoutMs: 10 })).rejects.toMatchObject(error("TIMEOUT"));
    await expect(writes[op](config, { signal: AbortSignal.abort() })).rejects.toMatchObject(error("ABORTED"));
    const closing = client.close();
    await expect(writes[op](config, {})).rejects.toMatchObject(error("CLOSED"));
    await closing;
    expect(await stored(operator)).toBe("2");
  }),
);

test.for([
  { timeoutMs: undefined, waitMs: 1_000 },
  { timeoutMs: 600, waitMs: 300 },
])("edit() rejects with the callback's error after $waitMs ms if the quorum is slow", ({ timeoutMs, waitMs }) =>
  withLaggingFollower({}, async ({ config, link, world }) => {
    link.delayMs = 3_000;
    const startedAt = world.now;
    await expect(config.edit(fail, { timeoutMs })).rejects.toThrow("no such tenant");
    expect(world.now - startedAt).toBeCloseTo(waitMs, -2);
  }),
);

test("edit() keeps its deadline when it reruns a callback that threw on an outdated draft", () =>
  withLaggingFollower({}, async ({ config, operator, world }) => {
    await operator.set(path, "2");
    const change = (value: unknown) => (value === 1 ? sleep(400).then(fail) : sleep(5_000).then(() => 3));
    const startedAt = world.now;
    await expect(config.edit(change, { timeoutMs: 1_000 })).rejects.toMatchObject({ code: "TIMEOUT" });
    expect(world.now - startedAt).toBeCloseTo(1_000, -2);
  }));

test("edit() does not rerun a callback that throws after a version conflict", () =>
  withLaggingFollower({}, async ({ config, operator }) => {
    const change = vi.fn(async (value: unknown) => {
      await operator.set(path, "2");
      return value === 1 ? 10 : fail();
    });
    await expect(config.edit(change)).rejects.toThrow("no such tenant");
    expect(change.mock.calls.map(([value]) => value)).toEqual([1, 2]);
  }));

test("edit() without a change rejects as not applied if the check of its draft fails", async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  const { server } = zookeeper;
  const client = await zookeeper.open({ retry: false });
  await client.create(path, "1");
  await using config = await ConfigWatcher.open(client, path);
  server.failNext({ op: "exists", when: "before" });
  await expect(config.edit(() => 1)).rejects.toMatchObject({ code: "CONNECTION_LOSS", outcome: "not-applied" });
});

test("set() accepts a version that the connected server has not applied yet", () =>
  withLaggingFollower({}, async ({ config, operator }) => {
    const { version } = await operator.set(path, "2");
    expect(config.version.version).toBe(0);
    await expect(config.set(3, { version })).resolves.toMatchObject({ value: 3, version: 2 });
  }));

test("set() accepts the version of a new znode that the connected server does not have yet", () =>
  withLaggingFollower({}, async ({ client, operator }) => {
    const config = await ConfigWatcher.open(client, "/new", { default: 0 });
    const { stat } = await operator.create("/new", "1");
    expect(config.value).toBe(0);
    await expect(config.set(2, { version: stat.version })).resolves.toMatchObject({ value: 2, version: 1 });
  }));

test("set() rejects a version number if the cached znode was recreated with that number", () =>
  withLaggingFollower({}, async ({ config, operator }) => {
    await recreate(operator);
    await expect(config.set(2, { version: 0 })).rejects.toMatchObject({ code: "BAD_VERSION" });
    expect(await stored(operator)).toBe("50");
  }));

test("set() without a version replaces a znode that is recreated while the write is in flight", () =>
  withLaggingFollower({}, async ({ config, client, operator }) => {
    const set = client.set.bind(client);
    vi.spyOn(client, "set").mockImplementationOnce((...given) => recreate(operator).then(() => set(...given)));
    await config.set(2);
    expect(await stored(operator)).toBe("2");
  }));

test("set() with a history rejects if it overwrites a znode that is recreated while the write is in flight", () =>
  withLaggingFollower({ history: 5 }, async ({ config, client, operator }) => {
    beforeNextCommit(client, () => recreate(operator));
    await expect(config.set(2)).rejects.toMatchObject({ name: "ZnodeReplacedError", path });
    expect(await stored(operator)).toBe("2");
  }));

test.for(conditionalOps)("%s() with the current version succeeds after a conflict on only the history", (op) =>
  withLaggingFollower({ history: 5 }, async ({ config, client, operator }) => {
    const version = await config.set(2);
    const head = "/.history/app";
    beforeNextCommit(client, async () => operator.set(head, (await operator.get(head)).data));
    await writes[op](config, { version });
    expect(await stored(operator)).toBe("1");
  }),
);

test.for(conditionalOps)("%s() rejects a version unless it identifies the znode's last write", (op) =>
  withLaggingFollower({ history: 5 }, async ({ config, operator }) => {
    const current = await config.set(2);
    for (const [version, code] of [
      [{ ...current, time: new Date(1) }, "BAD_VERSION"],
      // A znode's version wraps around to negative numbers.
      [{ version: -1, mzxid: current.mzxid }, "BAD_VERSION"],
      [-(2 ** 31), "BAD_VERSION"],
      [-(2 ** 31) - 1, "INVALID_ARGUMENT"],
      [{ version: -1, mzxid: 0n }, "BAD_VERSION"],
    ] as const) {
      await expect(writes[op](config, { version })).rejects.toMatchObject({ code, op, path });
    }
    expect(await stored(operator)).toBe("2");
    await operator.delete(path);
    await expect(writes[op](config, { version: 1 })).rejects.toMatchObject({ code: "NO_NODE", op, path });
  }),
);

test("set() rejects a Map whose entries would be lost", () =>
  withLaggingFollower({}, async ({ config, client }) => {
    await config.set({ pools: { a: 1 } });
    const setting = config.set({ pools: new Map([["a", 2]]) });
    await expect(setting).rejects.toMatchObject({ reason: "unencodable", op: "set" });
    expect(JSON.parse(await stored(client))).toEqual({ pools: { a: 1 } });
  }));

test.for([
  { state: "empty", data: "", name: "VersionNotKeptError" },
  { state: "invalid", data: "true", name: "ConfigInvalidError" },
])("rollback() rejects a version that is $state", ({ data, name }) =>
  withLaggingFollower({ history: 5, schema: z.number() }, async ({ config, operator }) => {
    const { version } = await operator.set(path, data);
    await config.set(2);
    await expect(config.rollback(version)).rejects.toMatchObject({ name, op: "rollback" });
    expect(await stored(operator)).toBe("2");
  }),
);

test.for(["edit", "rollback"] as const)("%s() does not overwrite a history that is replaced during the call", (op) =>
  withLaggingFollower({ history: 5, author: "ann" }, async ({ config, client, operator }) => {
    await config.set(2);
    const head = "/.history/app";
    let isReplaced = false;
    const validate = async (value: unknown) => {
      if (value === 1 && !isReplaced) {
        isReplaced = true;
        const index = Buffer.from((await operator.get(head)).data ?? []).toString();
        const entries = (await operator.children(head)).map((name) => `${head}/${name}`);
        const transaction = client.transaction();
        for (const each of [...entries, head]) transaction.delete(each);
        transaction.create(head, index.replace('"ann"', '"bob"'));
        for (const entry of entries) transaction.create(entry, (await operator.get(entry)).data);
        await transaction.commit();
      }
      return { value };
    };
    const schema = { "~standard": { version: 1, vendor: "test", validate } } as const;
    await writes[op](await ConfigWatcher.open(client, path, { schema, history: 5 }), {});
    expect((await config.history()).flatMap(({ author }) => author ?? [])).toEqual(["bob"]);
  }),
);

const customCodec = {
  encode: (value: unknown) => Buffer.from(JSON.stringify(value)),
  decode: (data: Uint8Array): unknown => JSON.parse(Buffer.from(data).toString()),
};

test.for([
  { state: "empty", name: "the JSON", codec: "json" },
  { state: "missing", name: "a custom", codec: customCodec },
])("edit() without a change stores the default with $name codec if the znode is $state", ({ state, codec }) =>
  withLaggingFollower({ codec, default: 7 }, async ({ config, client }) => {
    await (state === "empty" ? client.set(path, "") : client.delete(path));
    await config.edit(() => {});
    expect(JSON.parse(await stored(client))).toBe(7);
  }),
);

test("edit() stores the input form of the default, and resolves with the schema's output", () =>
  withLaggingFollower({}, async ({ client }) => {
    await client.delete(path);
    const schema = z.object({ timeout: z.number().transform((seconds) => seconds * 1_000), size: z.number() });
    const config = await ConfigWatcher.open(client, path, { schema, default: { timeout: 5, size: 1 } });
    for (const size of [2, 3]) {
      expect((await config.edit((draft) => void draft.size++)).value).toEqual({ timeout: 5_000, size });
      expect(JSON.parse(await stored(client))).toEqual({ timeout: 5, size });
    }
  }));
