import { type Client, type ConnectOptions, connect, EphemeralLimitError } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { native } from "@quorate/native";
import { EmbeddedServer } from "@quorate/testing";
import { describe, expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";

const maxRequestBytes = 8_192;
const limitBytes = (maxRequestBytes * 15) / 16;
const chroot = `/${"é".repeat(10)}`;

interface Scene {
  readonly server: EmbeddedServer;
  readonly client: Client;
  readonly other: Client;
  /** The bytes of the ephemeral paths that the server has for `client`. */
  readonly usedBytes: () => number;
}

async function start({ version, ...options }: ConnectOptions & { readonly version?: string } = {}): Promise<Scene> {
  const server = await EmbeddedServer.start(version === undefined ? {} : { version });
  const other = await connect(server.connectString + chroot);
  await other.create("/");
  const client = await connect(server.connectString + chroot, { maxRequestBytes, ...options });
  onTestFinished(async () => {
    await Promise.all([client.close(), other.close()]);
    await server.close();
  });
  const usedBytes = (): number =>
    server
      .leaks()
      .ephemerals.filter(({ sessionId }) => sessionId === client.session.id)
      .reduce((sum, { path }) => sum + 4 + Buffer.byteLength(path), 0);
  return { server, client, other, usedBytes };
}

const longPath = (index: number): string => `/${String(index).padStart(100, "0")}`;

/** @returns the paths that were created before the limit */
async function fill(client: Client): Promise<string[]> {
  const paths = Array.from({ length: 100 }, (_, index) => longPath(index));
  const results = await Promise.allSettled(paths.map((path) => client.create(path, "", { mode: "ephemeral" })));
  expect(results.at(-1)).toMatchObject({ reason: { code: "EPHEMERAL_LIMIT", op: "create", path: paths.at(-1) } });
  return paths.filter((_, index) => results[index]?.status === "fulfilled");
}

const setups: Record<string, () => Parameters<typeof start>[0]> = {
  "the wire driver": () => ({}),
  "a server without getEphemerals": () => ({ version: "3.5.10" }),
  "the native driver": () => ({ driver: native() }),
};

describe.each(Object.entries(setups))("create() with %s", (_, setup) => {
  test("rejects beyond the limit, also with creates in flight, and succeeds after a delete", async () => {
    const { client, usedBytes } = await start(setup());
    const [first = ""] = await fill(client);
    expect(usedBytes()).toBeLessThanOrEqual(limitBytes);
    expect(usedBytes()).toBeGreaterThan(limitBytes - 130);
    await client.create("/persistent");
    await client.delete(first);
    await client.create(longPath(100), "", { mode: "ephemeral" });
  });

  test("never reaches the limit if another client deletes each znode", async () => {
    const { client, other } = await start(setup());
    for (let index = 0; index < 200; index++) {
      await other.delete((await client.create(longPath(index), "", { mode: "ephemeral-sequential" })).path);
    }
  });

  test("succeeds again after another client has emptied a full session", async () => {
    const { client, other } = await start(setup());
    for (const path of await fill(client)) await other.delete(path);
    await eventually(() => client.create(longPath(100), "", { mode: "ephemeral" }).catch(() => false));
  });

  test("counts sequential znodes whose responses were lost", async () => {
    const { server, client, usedBytes } = await start(setup());
    const create = (): Promise<unknown> =>
      client.create(longPath(0).padEnd(2_000, "x"), "", { mode: "ephemeral-sequential" });
    for (let lost = 0; lost < 3; lost++) {
      server.failNext({ op: "create2", when: "after" });
      await expect(create()).rejects.toMatchObject({ outcome: "unknown" });
      await client.whenConnected();
    }
    await expect(create()).rejects.toThrow(EphemeralLimitError);
    expect(usedBytes()).toBeGreaterThan(6_000);
  });
});

test("a transaction is rejected as a whole beyond the limit, and its deletes free capacity", async () => {
  const { client } = await start();
  const [first = ""] = await fill(client);
  const commit = (): Promise<unknown> =>
    client.transaction().create("/plain").create(longPath(100), null, { mode: "ephemeral" }).commit();
  await expect(commit()).rejects.toThrow(EphemeralLimitError);
  expect(await client.exists("/plain")).toBeUndefined();
  await client.transaction().delete(first).commit();
  await commit();
  await expect(client.create(first, null, { mode: "ephemeral" })).rejects.toThrow(EphemeralLimitError);
});

interface Runner {
  run<T>(callback: () => T | Promise<T>, options?: { readonly signal?: AbortSignal }): Promise<T>;
}

const exclusiveLocks: Record<string, (client: Client) => Runner> = {
  mutex: (client) => new Mutex(client, "/l"),
  "multi-lock": (client) => new MultiLock(client, ["/l", "/m"]),
  "write lock": (client) => new ReadWriteLock(client, "/l").write,
  semaphore: (client) => new Semaphore(client, "/l", { limit: 1 }),
  latch: (client) => new LeaderLatch(client, "/l"),
};

/** The znodes of about 100 waiters would reach the limit. */
const indexes = Array.from({ length: 150 }, (_, index) => index);

describe.each(Object.entries(exclusiveLocks))("waiters for a %s beyond the limit", (_, lockOf) => {
  test("are served in order, and each holder can take a nested lock and create a znode", async () => {
    const { client, usedBytes } = await start();
    await lockOf(client).run(() => {});
    const order: number[] = [];
    const work = async (index: number): Promise<void> => {
      order.push(index);
      await new Mutex(client, "/nested").run(() => client.create("/work", null, { mode: "ephemeral" }));
      expect(usedBytes()).toBeLessThanOrEqual(limitBytes);
      await client.delete("/work");
    };
    await Promise.all(indexes.map((index) => lockOf(client).run(() => work(index))));
    expect(order).toEqual(indexes);
    await eventually(() => usedBytes() === 0);
  });

  test("abort without leaving a znode", async () => {
    const { client, other, usedBytes } = await start();
    await lockOf(other).run(async () => {
      const controller = new AbortController();
      const calls = Promise.allSettled(indexes.map(() => lockOf(client).run(() => {}, { signal: controller.signal })));
      await eventually(() => usedBytes() > limitBytes / 3);
      controller.abort();
      for (const result of await calls) expect(result).toMatchObject({ reason: { code: "ABORTED" } });
      await eventually(() => usedBytes() === 0);
    });
    await lockOf(client).run(() => {});
  });
});

test.each(["expires", "loses its connection", "loses its directory"])(
  "local waiters get the lock after the session %s",
  async (fault) => {
    const { server, client, other, usedBytes } = await start();
    const lease = await new Mutex(other, "/l").acquire();
    if (fault === "loses its connection") server.failNext({ op: "create2", when: "after" });
    const calls = Promise.all(indexes.map((index) => new Mutex(client, "/l").run(() => index)));
    await eventually(() => usedBytes() > limitBytes / 3);
    if (fault === "expires") server.expireSession(client.session.id);
    if (fault === "loses its directory") {
      const deletion = other.transaction();
      await eventually(() => usedBytes() > limitBytes / 2 - 100);
      for (const name of await other.children("/l")) deletion.delete(`/l/${name}`);
      await deletion.delete("/l").commit();
    }
    await lease.release();
    expect(await calls).toEqual(indexes);
  },
);

test("close() rejects local waiters", async () => {
  const { client, other, usedBytes } = await start();
  await new Mutex(other, "/l").acquire();
  const calls = Promise.allSettled(indexes.map(() => new Mutex(client, "/l").acquire()));
  await eventually(() => usedBytes() > limitBytes / 3);
  expect(await new Mutex(client, "/l").tryAcquire()).toBeUndefined();
  await client.close();
  for (const result of await calls) expect(result).toMatchObject({ reason: { code: "CLOSED" } });
});

test.each(["its own", "one shared"])("holders of too many different locks each get %s nested lock", async (kind) => {
  const { client } = await start();
  const nested = (index: number): Mutex => new Mutex(client, kind === "its own" ? `/inner/${index}` : "/inner");
  const calls = indexes
    .slice(0, 90)
    .map((index) => new Mutex(client, `/outer/${index}`).run(() => nested(index).run(() => index)));
  expect(await Promise.all(calls)).toEqual(indexes.slice(0, 90));
});

test("a holder gets a nested lock while too many readers wait", async () => {
  const { client, usedBytes } = await start();
  const { read, write } = new ReadWriteLock(client, "/l");
  const writer = await write.acquire();
  const readers = Promise.all(indexes.map((index) => read.run(() => index)));
  await eventually(() => usedBytes() > limitBytes * 0.8);
  await new Mutex(client, "/nested").run(() => {});
  await writer.release();
  expect(await readers).toEqual(indexes);
});

test("a multi-lock that can never fit is rejected before it creates a znode", async () => {
  const { client } = await start();
  await expect(new MultiLock(client, indexes.map(longPath)).acquire()).rejects.toThrow(EphemeralLimitError);
  expect(await client.children("/")).toEqual([]);
});
