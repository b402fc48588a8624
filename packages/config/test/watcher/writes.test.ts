import { gunzipSync, gzipSync } from "node:zlib";
import type { Client } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { beforeEach, describe, expect, test } from "vitest";
import * as z from "zod";
import { failureOf, loggedText } from "../../../../test/support/failures.ts";
import { type ZooKeeperFixture, zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigWatcher } from "../../src/index.ts";

const schema = z.object({ n: z.number(), list: z.array(z.number()).optional() });
const path = "/config/app";

let zookeeper: ZooKeeperFixture;
let server: EmbeddedServer;
let client: Client;
let other: Client;

beforeEach(async () => {
  zookeeper = await zookeeperForTest({ listen: true, checkLeaks: false });
  server = zookeeper.server;
  client = await zookeeper.open();
  other = await zookeeper.open();
});

async function open(initial: string | undefined = '{"n": 0}', history?: number) {
  if (initial !== undefined) await other.create(path, initial, { parents: true });
  return ConfigWatcher.open(client, path, { schema, default: { n: 100 }, history });
}

async function stored(): Promise<unknown> {
  return JSON.parse(Buffer.from((await other.get(path)).data ?? []).toString()) as unknown;
}

describe.each([undefined, 5])("ConfigWatcher with history: %s", (history) => {
  const openIt = (initial?: string) => open(initial, history);

  test("edit() writes a mutated draft or a returned value", async () => {
    await using config = await openIt();
    const version = await config.edit((draft) => {
      draft.n++;
      draft.list = [1];
    });
    expect(config.version).toEqual(version);
    expect(version).toMatchObject({ value: { n: 1, list: [1] }, version: 1, source: "server", stale: false });
    await config.edit(async ({ n }) => ({ n: n + 1 }));
    expect([config.value, await stored()]).toEqual([{ n: 2 }, { n: 2 }]);
  });

  test("edit() does not write an unchanged value", async () => {
    await using config = await openIt();
    expect((await config.edit((draft) => draft)).version).toBe(0);
    expect((await config.edit(() => {})).version).toBe(0);
    expect((await other.exists(path))?.version).toBe(0);
  });

  test("edit() and set() reject an invalid value before writing", async () => {
    await using config = await openIt();
    for (const call of [
      () => config.edit((draft) => Object.assign(draft, { n: "hunter2" })),
      () => config.set({ n: "hunter2" } as never),
      () => config.edit(() => null as never),
    ]) {
      const error = await failureOf(call);
      expect(error).toMatchObject({ code: "CONFIG_INVALID", path, version: undefined });
      expect(loggedText(error)).not.toContain("hunter2");
    }
    expect((await other.exists(path))?.version).toBe(0);
  });

  test("edit() rejects with the callback's error and writes nothing", async () => {
    await using config = await openIt();
    const thrown = new Error("changed my mind");
    await expect(
      config.edit(() => {
        throw thrown;
      }),
    ).rejects.toBe(thrown);
    expect((await other.exists(path))?.version).toBe(0);
  });

  test("concurrent edit() calls from several clients lose no change", async () => {
    const configs = [await openIt()];
    for (let i = 0; i < 3; i++) {
      configs.push(await ConfigWatcher.open(await zookeeper.open(), path, { schema, history }));
    }
    await Promise.all(
      configs.flatMap((config) => Array.from({ length: 10 }, () => config.edit((draft) => void draft.n++))),
    );
    expect(await stored()).toEqual({ n: 40 });
    await Promise.all(configs.map((config) => config.close()));
  });

  test("edit() creates a missing znode from the default, and rejects with NO_NODE without one", async () => {
    await using config = await ConfigWatcher.open(client, path, { schema, default: { n: 100 }, history });
    expect((await config.edit((draft) => void draft.n++)).version).toBe(0);
    expect(await stored()).toEqual({ n: 101 });
    await using strict = await ConfigWatcher.open(client, path, { schema, history });
    await other.delete(path);
    await expect(strict.edit(() => ({ n: 1 }))).rejects.toMatchObject({ code: "NO_NODE", path, op: "edit" });
    expect(await other.exists(path)).toBeUndefined();
    await strict.set({ n: 5 });
    expect([await stored(), strict.value]).toEqual([{ n: 5 }, { n: 5 }]);
  });

  test("edit() rejects if the stored data cannot be decoded, and set() replaces it", async () => {
    await using config = await openIt();
    const { mzxid } = await other.set(path, "{hunter2");
    const error = await failureOf(config.edit(() => ({ n: 1 })));
    expect(error).toMatchObject({ code: "CONFIG_INVALID", reason: "undecodable", version: 1, mzxid });
    await config.set({ n: 7 });
    expect([config.value, config.invalid]).toEqual([{ n: 7 }, undefined]);
  });

  test("set() with a version writes only if the znode has that version", async () => {
    await using config = await openIt();
    await other.set(path, '{"n": 1}');
    await expect(config.set({ n: 5 }, { version: 0 })).rejects.toMatchObject({ code: "BAD_VERSION", path });
    expect((await config.set({ n: 5 }, { version: 1 })).version).toBe(2);
    await other.delete(path);
    await expect(config.set({ n: 6 }, { version: 2 })).rejects.toMatchObject({ code: "NO_NODE", path });
    await expect(config.set({ n: 6 }, { version: -1 })).rejects.toMatchObject({ code: "INVALID_ARGUMENT", path });
  });

  test("edit() and set() honour signal and timeoutMs, and reject after close()", async () => {
    await using config = await openIt();
    await expect(config.edit(() => ({ n: 1 }), { signal: AbortSignal.abort() })).rejects.toMatchObject({
      code: "ABORTED",
    });
    await expect(config.set({ n: 1 }, { timeoutMs: -1 })).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
    server.freeze();
    // With a history, set() reads before it writes.
    const outcome = history === undefined ? "unknown" : "not-applied";
    await expect(config.set({ n: 1 }, { timeoutMs: 30 })).rejects.toMatchObject({ code: "TIMEOUT", outcome });
    server.thaw();
    await config.close();
    for (const call of [config.set({ n: 1 }), config.edit(() => ({ n: 1 }))]) {
      await expect(call).rejects.toMatchObject({ code: "CLOSED", outcome: "not-applied" });
    }
  });

  test.each(["before", "after"] as const)(
    "set() writes once if the connection drops %s the write is applied",
    async (when) => {
      await using config = await openIt();
      const drop = server.failNext({ op: history === undefined ? "setData" : "multi", path, when });
      const version = await config.set({ n: 1 });
      expect(await drop.settled).toBe("dropped");
      expect([version.value, await stored(), version.version]).toEqual([{ n: 1 }, { n: 1 }, 1]);
      expect((await other.exists(path))?.version).toBe(1);
      expect(config.value).toEqual({ n: 1 });
    },
  );
});

test("edit() rejects with an unknown outcome and does not retry if its response is lost", async () => {
  await using config = await open();
  server.failNext({ op: "setData", when: "after" });
  await expect(config.edit((draft) => void draft.n++)).rejects.toMatchObject({
    code: "CONNECTION_LOSS",
    outcome: "unknown",
  });
  expect(await stored()).toEqual({ n: 1 });
});

test("edit() retries on top of another client's write if its own request was lost", async () => {
  await using config = await open();
  const drop = server.failNext({ op: "setData", when: "before" });
  void drop.settled.then(() => other.set(path, '{"n": 10}'));
  await config.edit((draft) => void draft.n++);
  expect(await stored()).toEqual({ n: 11 });
});

test("set() with a version rejects with an unknown outcome if the response and the session are lost", async () => {
  await using config = await open();
  const drop = server.failNext({ op: "setData", when: "after" });
  void drop.settled.then(async () => {
    server.dropConnections();
    server.expireSession(client.session.id);
  });
  await expect(config.set({ n: 5 }, { version: 0 })).rejects.toMatchObject({ outcome: "unknown" });
});

test("edit() with a history succeeds even if the response and the session are lost", async () => {
  await using config = await open('{"n": 0}', 5);
  const drop = server.failNext({ op: "multi", path, when: "after" });
  void drop.settled.then(() => server.expireSession(client.session.id));
  expect((await config.edit((draft) => void draft.n++)).value).toEqual({ n: 1 });
  expect((await other.exists(path))?.version).toBe(1);
});

test.each([undefined, 5])("edit() preserves comments and compression (history: %s)", async (history) => {
  const text = "# owner: team-a\nn: 0x10 # per host\nid: 9007199254740993\n";
  await other.create(path, gzipSync(text), { parents: true });
  await using config = await ConfigWatcher.open<"yaml">(client, path, { codec: "yaml", history });
  const { value } = await config.edit((draft) => void ((draft as { n: number }).n = 5));
  expect([value, config.value]).toEqual([value, { n: 5, id: 9007199254740993n }]);
  const { data } = await other.get(path);
  expect(gunzipSync(data ?? "").toString()).toBe(text.replace("0x10", "5"));
  if (history !== undefined) {
    await config.rollback(0);
    expect(gunzipSync((await other.get(path)).data ?? "").toString()).toBe(text);
  }
});
