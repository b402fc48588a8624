import { type Client, connect, SequenceExhaustedError } from "@quorate/core";
import { sortContenders } from "@quorate/core/recipe";
import { LeaderLatch } from "@quorate/leader";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { EmbeddedServer } from "@quorate/testing";
import { describe, expect, onTestFinished, test } from "vitest";
import { checkTree } from "../../../packages/quorate/src/commands/doctor/check-tree.ts";
import { type LockOfAnyKind } from "../../support/any-lease.ts";
import { testLogger } from "../../support/logger.ts";

const max = 2 ** 31 - 1;

async function start(version?: string): Promise<{ server: EmbeddedServer; client: Client; warnings: string[] }> {
  const server = await EmbeddedServer.start(version === undefined ? {} : { version });
  const warnings: string[] = [];
  const logger = testLogger({ warn: (text: string) => void warnings.push(text) });
  const client = await connect(server.connectString, { logger });
  onTestFinished(async () => {
    await client.close();
    await server.close();
  });
  await client.create("/l/locks", null, { parents: true });
  return { server, client, warnings };
}

/** Each of these locks keeps its contenders in /l/locks. */
const exclusiveLocks: Record<string, (client: Client) => Pick<LockOfAnyKind, "run" | "acquire" | "tryAcquire">> = {
  mutex: (client) => new Mutex(client, "/l/locks"),
  "mutex with hand-offs": (client) => new Mutex(client, "/l/locks", { handOffs: 4 }),
  "multi-lock": (client) => new MultiLock(client, ["/first", "/l/locks"]),
  "write lock": (client) => new ReadWriteLock(client, "/l/locks").write,
  semaphore: (client) => new Semaphore(client, "/l", { limit: 1 }),
};

describe.each(Object.entries(exclusiveLocks))("a %s", (kind, lockOf) => {
  test("rejects at a stuck sequence counter, leaves no znode, and works after the directory is deleted", async () => {
    const { server, client } = await start();
    server.setSequenceCounter("/l/locks", max);
    // Creates that are in flight together get negative numbers.
    const results = await Promise.allSettled(Array.from({ length: 4 }, () => lockOf(client).acquire()));
    for (const result of results) expect(result).toMatchObject({ reason: { code: "SEQUENCE_EXHAUSTED" } });
    // A semaphore's try does not join the wait queue.
    const method = kind === "semaphore" ? "acquire" : "tryAcquire";
    await expect(lockOf(client)[method]()).rejects.toThrow("delete /l/locks");
    expect(await client.ephemerals()).toEqual([]);
    await client.delete("/l/locks");
    await lockOf(client).run(() => {});
  });

  test("stays exclusive when the sequence counter of a server before 3.6 wraps", async () => {
    const { server, client } = await start("3.5.10");
    server.setSequenceCounter("/l/locks", max);
    for (let round = 0; round < 2; round++) {
      await lockOf(client).run(async () => expect(await lockOf(client).tryAcquire()).toBeUndefined());
    }
  });

  test("warns once when half of the sequence numbers are used", async () => {
    const { server, client, warnings } = await start();
    await lockOf(client).run(() => {});
    expect(warnings).toEqual([]);
    server.setSequenceCounter("/l/locks", 2 ** 30);
    for (let round = 0; round < 3; round++) await lockOf(client).run(() => {});
    expect(warnings).toEqual([expect.stringContaining("sequence counter of /l/locks")]);
  });

  test("ignores children whose names only resemble those of contenders", async () => {
    const { client } = await start();
    for (const name of ["block-0", "block-0000000000", "lock-0", "row-lock-0", "a__WRIT__0"]) {
      await client.create(`/l/locks/${name}`);
    }
    for (const name of ["lease-0", "release-0000000000"])
      await client.create(`/l/leases/${name}`, null, { parents: true });
    await using lease = await lockOf(client).tryAcquire();
    expect(lease).toBeDefined();
  });
});

test("holder() and queue() of a mutex omit nested locks", async () => {
  const { client } = await start();
  await new Mutex(client, "/l/block-0").acquire();
  const mutex = new Mutex(client, "/l");
  expect([await mutex.holder(), await mutex.queue()]).toEqual([undefined, []]);
});

test("a latch elects a leader even if its directory has a child named unlatch-0", async () => {
  const { client } = await start();
  await client.create("/l/unlatch-0");
  const latch = new LeaderLatch(client, "/l");
  expect(await latch.participants()).toEqual([]);
  expect(await latch.run(() => "led")).toBe("led");
});

test("sortContenders() accepts the names that Curator, kazoo, the Go client and the command line create", () => {
  const hex = "0123456789abcdef".repeat(2);
  const names = [
    "_c_0e8f4b6c-5d1a-4c7e-9b3f-2a6d8c0e1f47-lock-0000000000",
    `${hex}__lock__0000000001`,
    `_c_${hex}-lock-0000000002`,
    "lock-0000000003",
    `${hex}lock-0000000004`,
  ];
  expect(sortContenders(names, "lock-", "__lock__").map(({ name }) => name)).toEqual(names);
});

test("run() of a latch rejects at a stuck sequence counter", async () => {
  const { server, client } = await start();
  server.setSequenceCounter("/l", max);
  await expect(new LeaderLatch(client, "/l").run(() => {})).rejects.toThrow(SequenceExhaustedError);
  expect(await client.ephemerals()).toEqual([]);
});

test("downgrade() rejects at a stuck sequence counter and keeps the write lease", async () => {
  const { server, client } = await start();
  const writer = await new ReadWriteLock(client, "/l").write.acquire();
  server.setSequenceCounter("/l", max);
  await expect(writer.downgrade()).rejects.toThrow(SequenceExhaustedError);
  writer.assertHeld();
  expect(await client.ephemerals()).toHaveLength(1);
});

test.each([0, 1])(
  "a downgraded reader excludes writers on a server before 3.6, %d creates after its counter reached the maximum",
  async (creates) => {
    const { server, client } = await start("3.5.10");
    server.setSequenceCounter("/l", max);
    if (creates === 1) await client.create("/l/other");
    const lock = new ReadWriteLock(client, "/l");
    await (await lock.write.acquire()).downgrade();
    expect(await lock.write.tryAcquire()).toBeUndefined();
    expect(await lock.holders()).toMatchObject([{ mode: "read" }]);
  },
);

test("doctor reports an exhausted sequence counter as a problem and a half-used one as a warning", async () => {
  const { server, client } = await start();
  server.setSequenceCounter("/l", 2 ** 30);
  server.setSequenceCounter("/l/locks", max);
  const { signal } = new AbortController();
  expect(await checkTree(client, { root: "/", maxNodes: 100, largeBytes: 1000, signal })).toMatchObject([
    { check: "sequences", verdict: "problem", found: expect.stringContaining("/l/locks is exhausted") },
    { check: "sequences", verdict: "warning", found: expect.stringContaining("/l is at 1073741824") },
  ]);
});

test("doctor names znode.container.maxPerMinute if many directories are empty", async () => {
  const { client } = await start();
  const paths = Array.from({ length: 1_000 }, (_, key) => `/l/${key}`);
  await Promise.all(paths.map((path) => client.create(path)));
  const options = { root: "/", maxNodes: 10_000, largeBytes: 1000, signal: new AbortController().signal };
  expect(await checkTree(client, options)).toMatchObject([{ verdict: "ok" }]);
  await Promise.all(paths.map((path) => new Mutex(client, path).run(() => {})));
  expect(await checkTree(client, options)).toMatchObject([
    { check: "containers", verdict: "warning", advice: expect.stringContaining("znode.container.maxPerMinute") },
  ]);
});
