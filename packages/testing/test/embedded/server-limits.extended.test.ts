import { type Client, connect, wireDriver } from "@quorate/core";
import { describe, expect, it, onTestFinished } from "vitest";
import { EmbeddedServer, type EmbeddedServerOptions } from "../../src/index.ts";
import { simulate } from "../../src/simulation.ts";

// The expected values are those of a real 3.9.6 server.
const max = 2 ** 31 - 1;
const sequential = { mode: "persistent-sequential" } as const;

async function start(options: EmbeddedServerOptions = {}): Promise<{ server: EmbeddedServer; client: Client }> {
  const server = await EmbeddedServer.start({ listen: false, ...options });
  const client = await connect(server.connectString, { driver: wireDriver({ transport: server.transport }) });
  onTestFinished(async () => {
    await client.close();
    await server.close().catch(() => {});
  });
  return { server, client };
}

async function next(client: Client, prefix: string): Promise<string> {
  return (await client.create(prefix, null, sequential)).path;
}

it("children() lists names in the order of a real server's hash set", async () => {
  const { client } = await start();
  await client.create("/o");
  const numbers = async (): Promise<string> =>
    (await client.children("/o")).map((name) => Number(name.slice(5))).join();
  for (let index = 0; index < 14; index++) await next(client, "/o/item-");
  expect(await numbers()).toBe("9,8,7,6,5,4,3,2,13,1,12,0,11,10");
  for (let index = 0; index < 10; index++) await client.delete(`/o/item-000000000${index}`);
  expect(await numbers()).toBe("13,12,11,10");
});

describe("the sequence counter at 2^31 - 1", () => {
  it("stops increasing, and so does the parent's pzxid", async () => {
    const { server, client } = await start();
    await client.create("/a");
    server.setSequenceCounter("/a", max - 1);
    expect(await next(client, "/a/x-")).toBe("/a/x-2147483646");
    const { pzxid } = (await client.get("/a")).stat;
    expect(await next(client, "/a/y-")).toBe("/a/y-2147483647");
    await expect(next(client, "/a/y-")).rejects.toMatchObject({ code: "NODE_EXISTS" });
    expect(await next(client, "/a/z-")).toBe("/a/z-2147483647");
    expect(await client.exists("/a")).toMatchObject({ cversion: -5, pzxid });
  });

  it("wraps to negative numbers within one multi, and returns to the maximum afterwards", async () => {
    const { server, client } = await start();
    await client.create("/a");
    server.setSequenceCounter("/a", max);
    const transaction = client.transaction().create("/a/m-", null, sequential);
    await transaction.create("/a/m-", null, sequential).create("/a/m-", null, sequential).commit();
    expect((await client.children("/a")).toSorted()).toEqual(["m--2147483647", "m--2147483648", "m-2147483647"]);
    expect(await next(client, "/a/l-")).toBe("/a/l-2147483647");
  });

  const concurrently = (client: Client): Promise<string[]> =>
    Promise.all(["/a/x-", "/a/y-"].map((prefix) => next(client, prefix)));

  it("wraps to a negative number for concurrent creates", async () => {
    const { server, client } = await start();
    await client.create("/a");
    server.setSequenceCounter("/a", max);
    expect(await concurrently(client)).toEqual(["/a/x-2147483647", "/a/y--2147483648"]);
  });

  it("behaves the same in a simulated ensemble", () =>
    simulate({ seed: 1 }, async (world) => {
      const ensemble = world.ensemble();
      const client = await connect(ensemble.connectString);
      await client.create("/a");
      ensemble.setSequenceCounter("/a", max);
      await world.run("1s");
      expect(await concurrently(client)).toEqual(["/a/x-2147483647", "/a/y--2147483648"]);
      expect(await next(client, "/a/z-")).toBe("/a/z-2147483647");
    }));

  it("wraps before 3.6", async () => {
    const { server, client } = await start({ version: "3.5.10" });
    await client.create("/a");
    server.setSequenceCounter("/a", max);
    expect([await next(client, "/a/x-"), await next(client, "/a/x-")]).toEqual(["/a/x-2147483647", "/a/x--2147483648"]);
  });

  it("setSequenceCounter() throws for a missing znode or a number out of range", async () => {
    const { server } = await start();
    expect(() => server.setSequenceCounter("/a", 1)).toThrow("znode /a does not exist");
    expect(() => server.setSequenceCounter("/", max + 1)).toThrow("got 2147483648");
  });
});

describe("a session whose ephemeral paths exceed twice jute.maxbuffer", () => {
  const maxRequestBytes = 2_000;

  async function own(client: Client, count: number): Promise<void> {
    for (let index = 0; index < count; index++) {
      await client.create(`/${index}${"x".repeat(900)}`, null, { mode: "ephemeral" });
    }
  }

  it("takes the server down when it ends, and makes close() reject", async () => {
    const { server, client } = await start({ maxRequestBytes });
    await own(client, 5);
    server.expireSession(client.session?.id ?? 0n);
    expect(server.fourLetterWord("srvr")).toContain("not currently serving");
    await expect(server.close()).rejects.toThrow("owns 5 ephemeral znodes");
  });

  it("makes close() reject while the session is still open", async () => {
    const { server, client } = await start({ maxRequestBytes });
    await own(client, 5);
    await expect(server.close()).rejects.toThrow("ZOOKEEPER-4306");
  });

  it("causes no error after it has deleted enough of its znodes", async () => {
    const { server, client } = await start({ maxRequestBytes });
    await own(client, 5);
    await client.delete(`/0${"x".repeat(900)}`);
    await client.close();
    await expect(server.close()).resolves.toBeUndefined();
  });

  it("fails a simulation", async () => {
    const running = simulate({ seed: 1 }, async (world) => {
      await own(await connect(world.ensemble({ maxRequestBytes }).connectString), 5);
    });
    await expect(running).rejects.toThrow("ZOOKEEPER-4306");
  });
});

describe("a hard quota", () => {
  const stats = "/zookeeper/quota/q/zookeeper_stats";
  const exceeded = { code: "QUOTA_EXCEEDED" };

  async function withQuota(options: EmbeddedServerOptions): Promise<{ client: Client; usage(): Promise<string> }> {
    const { client } = await start(options);
    await client.create("/q", "abc");
    await client.create("/q/1", "12");
    const limits = "count=-1,bytes=-1=;byteHardLimit=10;countHardLimit=3";
    await client.create("/zookeeper/quota/q/zookeeper_limits", limits, { parents: true });
    await client.create(stats, "count=0,bytes=0");
    return { client, usage: async () => new TextDecoder().decode((await client.get(stats)).data) };
  }

  it("rejects a create beyond the count, even after a delete in the same multi", async () => {
    const { client, usage } = await withQuota({ enforceQuota: true });
    await client.create("/q/2", "1");
    await expect(client.create("/q/3")).rejects.toMatchObject(exceeded);
    await expect(client.transaction().delete("/q/2").create("/q/3", "").commit()).rejects.toMatchObject(exceeded);
    expect(await usage()).toBe("count=3,bytes=6");
  });

  it("can be exceeded by one multi, and then allows only writes that keep the size or return below the limit", async () => {
    const { client, usage } = await withQuota({ enforceQuota: true });
    await client.transaction().create("/q/2", "1234").create("/q/3", "1234").create("/q/4", "1234").commit();
    await client.set("/q/2", "4321");
    await expect(client.set("/q/2", "432")).rejects.toMatchObject(exceeded);
    await client.delete("/q/2");
    expect(await usage()).toBe("count=4,bytes=13");
  });

  it("tracks usage but rejects nothing without enforceQuota", async () => {
    const { client, usage } = await withQuota({});
    await client.create("/q/2", "x".repeat(20));
    expect(await usage()).toBe("count=3,bytes=25");
  });

  it("start() rejects enforceQuota before 3.7", async () => {
    await expect(EmbeddedServer.start({ version: "3.6.4", enforceQuota: true })).rejects.toThrow(
      "requires version 3.7",
    );
  });
});

it("setEagerReaping() deletes a container soon after its last child", () =>
  simulate({ runs: 3 }, async (world) => {
    const ensemble = world.ensemble();
    const client = await connect(ensemble.connectString);
    ensemble.setEagerReaping(true);
    await client.create("/a", null, { mode: "container" });
    await client.create("/a/b");
    await client.delete("/a/b");
    await world.run(200);
    expect(await client.exists("/a")).toBeUndefined();
  }));
