import type { Client } from "@quorate/core";
import { zookeeperTest } from "@quorate/testing/vitest";
import { beforeEach, describe, expect, onTestFinished, vi } from "vitest";
import { failureOf } from "../../../test/support/failures.ts";
import { AtomicCounter, SharedValue } from "../src/index.ts";

const test = zookeeperTest({ listen: false });

let path = "";
let tests = 0;

beforeEach(() => {
  path = `/recreated-${++tests}`;
});

async function recreate(operator: Client, data: string): Promise<void> {
  await operator.transaction().delete(path).create(path, data).commit();
}

async function stored(client: Client): Promise<string> {
  return Buffer.from((await client.get(path)).data ?? []).toString();
}

/** Runs `happen` after all checks, before the server gets the next `set()`. */
function beforeNextSet(client: Client, happen: () => Promise<unknown> | void): void {
  const set = client.set.bind(client);
  vi.spyOn(client, "set").mockImplementationOnce(async (...args) => {
    await happen();
    return set(...args);
  });
}

describe("a SharedValue whose znode is recreated with the same version", () => {
  test("edit() runs its slow callback again with the new value", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using operator = await zookeeper.connect();
    await client.create(path, "1");
    const result = await new SharedValue<number>(client, path).edit(async (number) => {
      if (number === 1) await recreate(operator, "100");
      return number + 1;
    });
    expect([result.before.value, await stored(client)]).toEqual([100, "101"]);
  });

  test("edit() checks the znode again only after a callback that waited or blocked", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await client.create(path, "1");
    vi.useFakeTimers({ toFake: ["performance"] });
    onTestFinished(() => void vi.useRealTimers());
    const exists = vi.spyOn(client, "exists");
    const value = new SharedValue<number>(client, path);
    await value.edit((number) => number + 1);
    expect(exists).toHaveBeenCalledTimes(0);
    await value.edit((number) => {
      vi.advanceTimersByTime(100);
      return number + 1;
    });
    expect(exists).toHaveBeenCalledTimes(1);
  });

  test("set() rejects a version of the old znode until the new znode has been read", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const value = new SharedValue<number>(client, path);
    const { version } = await value.set(1);
    await value.set(2);
    await recreate(client, "100");
    expect(await failureOf(value.set(3, { version }))).toMatchObject({ code: "BAD_VERSION" });
    expect(await value.get()).toMatchObject({ value: 100, version });
    await value.set(101, { version });
    expect(await stored(client)).toBe("101");
  });

  test("set() with a version rejects if the znode is recreated while the write waits for a connection", async ({
    zookeeper,
  }) => {
    await using client = await zookeeper.connect();
    await using operator = await zookeeper.connect();
    await client.create(path, "1");
    beforeNextSet(client, async () => {
      await recreate(operator, "100");
      zookeeper.server?.dropConnections({ sessionId: client.session.id });
      for await (const state of client.states()) if (state === "suspended") break;
    });
    const error = await failureOf(new SharedValue(client, path).set(2, { version: 0 }));
    expect([error, await stored(client)]).toMatchObject([{ code: "BAD_VERSION" }, "100"]);
  });

  test("edit() reports an unknown outcome if the znode is recreated while the write is in flight", async ({
    zookeeper,
  }) => {
    await using client = await zookeeper.connect();
    await client.create(path, "1");
    beforeNextSet(client, () => recreate(client, "100"));
    const error = await failureOf(new SharedValue<number>(client, path).edit((number) => number + 1));
    expect(error).toMatchObject({ code: "ZNODE_REPLACED", outcome: "unknown", retryable: false, path });
  });

  test("edit() does not retry a lost write on the new znode", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using operator = await zookeeper.connect();
    await client.create(path, "1");
    const lost = zookeeper.server?.failNext({ when: "before", op: "setData" });
    const recreated = lost?.settled.then(() => recreate(operator, "100"));
    const error = await failureOf(new SharedValue<number>(client, path).edit((number) => number + 1));
    await recreated;
    expect([error, await stored(client)]).toMatchObject([{ outcome: "unknown" }, "100"]);
  });

  test("set() without a version replaces the value of the new znode", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await client.create(path, "1");
    beforeNextSet(client, () => recreate(client, "100"));
    await new SharedValue(client, path).set(2);
    expect(await stored(client)).toBe("2");
  });

  test("watch() yields the new value", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await client.create(path, "1");
    const values: unknown[] = [];
    for await (const state of new SharedValue(client, path).watch()) {
      values.push(state.value);
      if (state.value === 100) break;
      await recreate(client, "100");
    }
    expect(values).toEqual([1, 100]);
  });
});

describe("a SharedValue whose znode is restored from a snapshot", () => {
  test("edit() does not replace another write that has the same version", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const { server } = zookeeper;
    if (server === undefined) return;
    await client.create(path, "1");
    const snapshot = server.snapshot();
    await client.set(path, "2");
    await new SharedValue<number>(client, path).edit(async (number) => {
      if (number === 2) {
        server.load(snapshot);
        await client.set(path, "100");
      }
      return number + 1;
    });
    expect(await stored(client)).toBe("101");
  });

  test("watch() yields the restored value", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const { server } = zookeeper;
    if (server === undefined) return;
    await client.create(path, "1");
    const snapshot = server.snapshot();
    await client.set(path, "2");
    const values: unknown[] = [];
    for await (const state of new SharedValue(client, path).watch()) {
      values.push(state.value);
      if (state.value === 1) break;
      server.load(snapshot);
    }
    expect(values).toEqual([2, 1]);
  });
});

describe("an AtomicCounter", () => {
  test("rejects a whole batch as unknown if its znode is recreated while the write is in flight", async ({
    zookeeper,
  }) => {
    await using client = await zookeeper.connect();
    const counter = new AtomicCounter(client, path, { layout: "text" });
    await counter.increment();
    beforeNextSet(client, () => recreate(client, "100"));
    const errors = await Promise.all([failureOf(counter.increment()), failureOf(counter.add(5))]);
    for (const error of errors) expect(error).toMatchObject({ code: "ZNODE_REPLACED", outcome: "unknown" });
    await client.set(path, "100");
    expect((await counter.increment()).after).toBe(101n);
  });

  test("keeps counting after the znode's version has overflowed", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const { server } = zookeeper;
    if (server === undefined) return;
    await client.create(path, "1");
    await client.set(path, "2");
    server.load(JSON.parse(JSON.stringify(server.snapshot()).replaceAll('"version":1,', `"version":${2 ** 31 - 1},`)));
    const counter = new AtomicCounter(client, path, { layout: "text" });
    expect(await counter.increment()).toMatchObject({ after: 3n, version: -(2 ** 31) });
    expect(await counter.increment()).toMatchObject({ after: 4n, version: 1 - 2 ** 31 });
  });
});
