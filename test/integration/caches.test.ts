import { type CacheChange, type CachedNode, type Client, connect, Permission, TreeCache } from "@quorate/core";
import { afterEach, beforeEach, describe, expect, inject, test } from "vitest";
import { Replica, statesOf, treeOf } from "../support/client/cached-tree.ts";
import { observing } from "../support/client/observing.ts";
import { eventually } from "../support/eventually.ts";
import type { Proxy } from "../support/network/proxies.ts";
import { proxyTo } from "../support/network/wire.ts";
import { oldServerDriver } from "../support/servers/old-server.ts";
import { ownPath } from "../support/servers/own-path.ts";

const { members } = inject("zookeeper");

let proxies: readonly Proxy[];
let client: Client;
let other: Client;
let path: string;

async function setUp(options: Parameters<typeof connect>[1] = {}): Promise<void> {
  proxies = await Promise.all(members.map(proxyTo));
  other = await connect(members[1] as string, observing);
  const servers = proxies.map(({ connectString }) => connectString).join(",");
  client = await connect(servers, { sessionTimeoutMs: 2_000, ...options });
  path = await ownPath(other);
  await client.sync("/", { quorum: true });
}

afterEach(async () => {
  await client.close();
  await other.close();
  await Promise.all(proxies.map((proxy) => proxy.close()));
});

/**
 * Disconnects the client while `meanwhile` runs. With `"lost"`, first waits until the client has given up its session.
 */
async function whileDisconnected(until: "suspended" | "lost", meanwhile: () => Promise<unknown>): Promise<void> {
  for (const proxy of proxies) {
    proxy.mode = "refuse";
    proxy.cut();
  }
  // After a short stall of this process, the session may already be lost.
  await eventually(() => client.state === until || client.state === "lost");
  await meanwhile();
  for (const proxy of proxies) proxy.mode = "pass";
  await client.whenConnected();
}

function log(changes: AsyncIterable<CacheChange>): string[] {
  const seen: string[] = [];
  const read = async (): Promise<void> => {
    for await (const { type, path: where } of changes) seen.push(`${type} ${where.slice(path.length)}`);
    seen.push("end");
  };
  read().catch((error: Error) => seen.push(error.name));
  return seen;
}

describe.each([
  ["persistent watches", {}],
  ["one-shot watches", { driver: oldServerDriver() }],
] as const)("with %s", (_, options) => {
  beforeEach(() => setUp(options));

  async function expectInSync(cache: TreeCache): Promise<void> {
    await eventually(async () => {
      expect(cache.stale).toBe(false);
      expect(statesOf(cache.entries())).toEqual(await treeOf(other, cache.path));
      return true;
    });
  }

  test("a node cache follows one znode through creation, update and deletion", async () => {
    await using cache = await client.cache(`${path}/a`, { mode: "node" });
    const seen = log(cache.changes());
    expect([cache.get(), cache.size, cache.stale]).toEqual([undefined, 0, false]);
    await other.create(`${path}/a`, "1");
    await eventually(() => cache.get() !== undefined);
    await other.create(`${path}/a/below`);
    await other.set(`${path}/a`, "2");
    await eventually(() => String(Buffer.from(cache.get()?.data ?? [])) === "2");
    await other.delete(`${path}/a`, { recursive: true });
    await eventually(() => cache.get() === undefined);
    expect(seen).toEqual(["added /a", "updated /a", "removed /a"]);
  });

  test("a children cache holds only the direct children and their data", async () => {
    await other.transaction().create(`${path}/a`, "1").create(`${path}/a/below`).create(`${path}/b`).commit();
    await client.sync(path, { quorum: true });
    await using cache = await client.cache(path, { mode: "children" });
    const seen = log(cache.changes());
    expect([...cache.children()].sort()).toEqual(["a", "b"]);
    expect(cache.size).toBe(2);
    expect(cache.get(path)).toBeUndefined();
    await other.set(path, "root");
    await other.set(`${path}/a/below`, "deeper");
    await other.set(`${path}/a`, "2");
    await eventually(() => seen.length === 1);
    await other.delete(`${path}/b`);
    await eventually(() => seen.length === 2);
    await other.create(`${path}/c`);
    await eventually(() => seen.length === 3);
    expect(seen).toEqual(["updated /a", "removed /b", "added /c"]);
    await other.delete(path, { recursive: true });
    await eventually(() => cache.size === 0);
  });

  test("a tree cache is complete when it opens and applies every later change", async () => {
    await other.transaction().create(`${path}/a`, "1").create(`${path}/a/b`, "2").create(`${path}/c`, null).commit();
    await client.sync(path, { quorum: true });
    await using cache = await client.cache(path);
    expect(cache).toBeInstanceOf(TreeCache);
    expect(statesOf(cache.entries())).toEqual(await treeOf(other, path));
    expect(cache.stale).toBe(false);
    const seen = log(cache.changes());
    await other.transaction().create(`${path}/a/b/d`, "3").set(`${path}/c`, "4").commit();
    await eventually(() => seen.length === 2);
    await other.delete(`${path}/a`, { recursive: true });
    await eventually(() => seen.length === 5);
    expect(new Set(seen.slice(0, 2))).toEqual(new Set(["added /a/b/d", "updated /c"]));
    expect(seen.slice(2)).toEqual(["removed /a/b/d", "removed /a/b", "removed /a"]);
    expect(cache.children()).toEqual(["c"]);
    await expectInSync(cache);
  });

  test("a cache of a missing root is empty, and follows the root's creation, deletion and recreation", async () => {
    await using cache = await client.cache(`${path}/later`);
    expect([cache.size, cache.stale]).toEqual([0, false]);
    for (let round = 0; round < 2; round++) {
      await other
        .transaction()
        .create(`${path}/later`, "x")
        .create(`${path}/later/a`)
        .create(`${path}/later/a/b`)
        .commit();
      await eventually(() => cache.size === 3);
      await expectInSync(cache);
      await other.delete(`${path}/later`, { recursive: true });
      await eventually(() => cache.size === 0);
    }
  });

  test.each(["suspended", "lost"] as const)(
    "a cache detects a znode that was recreated while the client was %s",
    async (until) => {
      await other.transaction().create(`${path}/a`, "same").create(`${path}/a/old`).create(`${path}/gone`).commit();
      await client.sync(path, { quorum: true });
      await using cache = await client.cache(path);
      const before = cache.get(`${path}/a`);
      const seen = log(cache.changes());
      await whileDisconnected(until, async () => {
        expect(cache.stale).toBe(true);
        await other.delete(`${path}/a`, { recursive: true });
        await other.delete(`${path}/gone`);
        await other.transaction().create(`${path}/a`, "same").create(`${path}/a/new`).commit();
      });
      await expectInSync(cache);
      const after = cache.get(`${path}/a`);
      expect(after?.stat.version).toBe(before?.stat.version);
      expect(after?.stat.czxid).not.toBe(before?.stat.czxid);
      expect(seen).toContain("removed /gone");
      expect(seen).toContain("added /a/new");
      expect(seen).toContain("removed /a/old");
      expect(seen.some((change) => change === "updated /a" || change === "added /a")).toBe(true);
    },
  );

  // Repeat one with QUORATE_SEED=n.
  const seeds = process.env["QUORATE_SEED"] === undefined ? [11, 12] : [Number(process.env["QUORATE_SEED"])];
  test.each(seeds)("a tree cache matches the server after random changes and disconnects (seed %i)", async (seed) => {
    const random = mulberry32(seed);
    const pick = (below: number): number => Math.floor(random() * below);
    const below = (): string => Array.from({ length: 1 + pick(3) }, () => `/${"abcd"[pick(4)]}`).join("");
    const root = `${path}/root`;
    await using cache = await client.cache(root);
    const replica = new Replica(cache.entries());
    const followed = replica.follow(cache.changes());
    const change = async (): Promise<void> => {
      const target = pick(15) === 0 ? root : root + below();
      const what = pick(10);
      try {
        if (what < 4) await other.create(target, String(pick(1_000)), { parents: true });
        else if (what < 7) await other.set(target, String(pick(1_000)));
        else if (what < 9) await other.delete(target, { recursive: true });
        else await other.transaction().delete(target).create(target, "anew").commit();
      } catch {
        // Expected: the znode already exists, or is missing.
      }
    };
    for (let round = 0; round < 8; round++) {
      const meanwhile = async (): Promise<void> => {
        for (let i = 0; i < 8; i++) await Promise.all([change(), change(), change(), change(), change()]);
      };
      const how = pick(8);
      if (how === 0) await whileDisconnected("lost", meanwhile);
      else if (how < 3) await whileDisconnected("suspended", meanwhile);
      else {
        const storm = meanwhile();
        if (how < 6) for (const proxy of proxies) proxy.cut();
        await storm;
      }
    }
    await expectInSync(cache);
    await cache.close();
    await followed;
    expect(statesOf(replica.nodes)).toEqual(statesOf(cache.entries()));
  });
});

describe("cache()", () => {
  beforeEach(() => setUp({ sessionTimeoutMs: 40_000 }));

  test("loads 3,000 znodes with one watch, and batches the reads of the load and of a reconnect", async () => {
    for (let start = 0; start < 3_000; start += 500) {
      const batch = other.transaction();
      if (start === 0) batch.create(`${path}/many`);
      for (let i = start; i < start + 500; i++) batch.create(`${path}/many/${i}`, `data ${i}`);
      await batch.commit();
    }
    await client.sync("/", { quorum: true });
    const before = proxies.map((proxy) => proxy.stats().requestsByOp);
    await using cache = await client.cache(path);
    const count = (op: "addWatch" | "exists" | "getData" | "multiRead" | "getChildren2"): number =>
      proxies.reduce((sum, proxy, i) => sum + (proxy.stats().requestsByOp[op] ?? 0) - (before[i]?.[op] ?? 0), 0);
    expect(cache.size).toBe(3_002);
    // The stats show which znodes are leaves, and those are not listed. A multiRead lists `many`.
    expect([count("addWatch"), count("getChildren2")]).toEqual([1, 1]);
    // One multiRead fetches up to 32 znodes.
    const reads = count("getData") + count("multiRead");
    expect(reads).toBeLessThan(3_002 / 10);
    await whileDisconnected("suspended", async () => {
      await other.set(`${path}/many/7`, "new");
    });
    await eventually(() => !cache.stale);
    expect(Buffer.from(cache.get(`${path}/many/7`)?.data ?? []).toString()).toBe("new");
    expect(count("exists") + count("getData") + count("multiRead") - reads).toBeLessThan(3_002 / 10);
    await other.delete(path, { recursive: true });
    await eventually(() => cache.size === 0);
  });

  test("with data: false stores only stats", async () => {
    await other.create(`${path}/a`, "1");
    await client.sync(path, { quorum: true });
    await using cache = await client.cache(path, { data: false });
    expect(cache.get(`${path}/a`)).toMatchObject({ data: null, stat: { dataLength: 1 } });
    await other.set(`${path}/a`, "22");
    await eventually(() => cache.get(`${path}/a`)?.stat.dataLength === 2);
  });

  test("with a data function stores the part that it returns", async () => {
    await other.transaction().create(`${path}/a`, "long").create(`${path}/b`, "none").commit();
    await client.sync(path, { quorum: true });
    const data = ({ path: at, data: whole }: CachedNode): Uint8Array | null =>
      at.endsWith("/a") ? (whole?.slice(0, 2) ?? null) : null;
    await using cache = await client.cache(path, { data });
    const kept = (name: string): string => Buffer.from(cache.get(`${path}/${name}`)?.data ?? []).toString();
    expect(["a", "b"].map(kept)).toEqual(["lo", ""]);
    await other.set(`${path}/a`, "new");
    await eventually(() => kept("a") === "ne");
  });

  test("with maxDepth stores only that many levels", async () => {
    await other.transaction().create(`${path}/a`).create(`${path}/a/b`).create(`${path}/a/b/c`).commit();
    await client.sync(path, { quorum: true });
    await using cache = await client.cache(path, { maxDepth: 1 });
    expect([...cache.entries()].map(([where]) => where)).toEqual([path, `${path}/a`]);
    await other.transaction().create(`${path}/a/new`).create(`${path}/new`).commit();
    await eventually(() => cache.get(`${path}/new`) !== undefined);
    expect(cache.size).toBe(3);
  });

  test("omits unreadable znodes, and rejects if the root is unreadable", async () => {
    await other.addAuth({ scheme: "digest", username: "owner", password: "secret" });
    await other.create(`${path}/hidden`, "x", { acl: [{ perms: Permission.all, id: { scheme: "auth", id: "" } }] });
    await other.create(`${path}/shown`);
    await client.sync(path, { quorum: true });
    await using cache = await client.cache(path);
    expect(cache.children()).toEqual(["shown"]);
    await expect(client.cache(`${path}/hidden`)).rejects.toMatchObject({ code: "NO_AUTH" });
  });

  test("waits for a connection until timeoutMs passes or the signal aborts", async () => {
    await whileDisconnected("suspended", async () => {
      await expect(client.cache(path, { timeoutMs: 50 })).rejects.toMatchObject({ code: "TIMEOUT" });
      const controller = new AbortController();
      const aborted = expect(client.cache(path, { signal: controller.signal })).rejects.toMatchObject({
        code: "ABORTED",
      });
      controller.abort();
      await aborted;
    });
    const proxy = proxies[0] as Proxy;
    proxy.cut();
    await using cache = await client.cache(path);
    expect(cache.size).toBe(1);
  });

  test("ends on abort, close() or client.close(), and its contents stay readable", async () => {
    const controller = new AbortController();
    const [bySignal, byClose, byClient] = await Promise.all([
      client.cache(path, { signal: controller.signal }),
      client.cache(path, { mode: "node" }),
      client.cache(path, { mode: "children" }),
    ]);
    const seen = [bySignal, byClose, byClient].map((cache) => log(cache.changes()));
    controller.abort();
    await byClose.close();
    await eventually(() => seen[0]?.length === 1 && seen[1]?.length === 1);
    await client.close();
    await eventually(() => seen[2]?.length === 1);
    expect(seen).toEqual([["end"], ["end"], ["end"]]);
    expect([bySignal.stale, byClose.stale, byClient.stale]).toEqual([true, true, true]);
    expect(byClose.get()?.path).toBe(path);
  });

  test("uses application paths under a chroot", async () => {
    await other.create(`${path}/a`, "1");
    await using rooted = await connect(`${members[1]}${path}`);
    await using cache = await rooted.cache("/");
    expect([...cache.entries()].map(([where]) => where)).toEqual(["/", "/a"]);
    await other.create(`${path}/b`);
    await eventually(() => cache.get("/b") !== undefined);
    expect([...cache.children()].sort()).toEqual(["a", "b"]);
  });

  test.each([
    ["no-slash", {}, /path/],
    ["/a", { mode: "forest" as "tree" }, /mode/],
    ["/a", { maxDepth: -1 }, /maxDepth/],
  ])("rejects path %s with options %o", async (where, cacheOptions, message) => {
    await expect(client.cache(where, cacheOptions)).rejects.toThrow(message);
    await expect(client.cache(where, cacheOptions)).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  });
});

/** A small seeded random number generator. */
function mulberry32(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 4_294_967_296;
  };
}
