import { type Client, connect, type ServerVersion, UnsupportedError } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Mutex } from "@quorate/lock";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";

/** Tests the client against servers that lack some of its requests. */

interface Served {
  readonly client: Client;
  readonly server: EmbeddedServer;
  /** The states that the client has reported since it connected. */
  readonly states: string[];
}

async function serve(version: string, use: (served: Served) => Promise<void>): Promise<void> {
  await using server = await EmbeddedServer.start({ version });
  await using client = await connect(server.connectString);
  const states: string[] = [];
  const read = async (): Promise<void> => {
    for await (const state of client.states()) states.push(state);
  };
  void read();
  await new Promise(setImmediate);
  await use({ client, server, states });
  expect(states).toEqual(["connected"]);
  expect(client.failedAttempts).toEqual([]);
}

const releases: readonly (readonly [string, ServerVersion])[] = [
  ["3.4.13", "3.4"],
  ["3.5.10", "3.5"],
  ["3.6.4", "3.6"],
  ["3.7.2", "3.7"],
  ["3.9.6", "3.7"],
];

test.each(releases)(
  "the client detects the version of a %s server before the first request",
  async (version, known) => {
    await serve(version, async ({ client }) => {
      expect(client.serverVersion).toBe(known);
      expect(client.capabilities.has("transactions")).toBe(true);
      expect(client.capabilities.has("create2")).toBe(known >= "3.5");
      expect(client.capabilities.has("persistent-watches")).toBe(known >= "3.6");
      expect(client.capabilities.has("who-am-i")).toBe(known >= "3.7");
    });
  },
);

test.each(releases)(
  "on %s the first watch does not fail the creates in flight, and reports changes",
  async (version) => {
    await serve(version, async ({ client }) => {
      await client.create("/jobs");
      const creating = Array.from({ length: 20 }, (_, index) => client.create(`/jobs/${index}`));
      const watch = client.watch("/jobs", { mode: "recursive" });
      creating.push(client.create("/jobs/last"));
      await Promise.all([...creating, watch.ready]);
      await client.set("/jobs/last", "done");
      for await (const event of watch) if (event.type === "dataChanged" && event.path === "/jobs/last") break;
    });
  },
);

test.each(releases)("on %s create() returns the znode's stat", async (version) => {
  await serve(version, async ({ client }) => {
    const plain = await client.create("/a/b", "four", { parents: "container" });
    const ephemeral = await client.create("/a/e", null, { mode: "ephemeral" });
    const sequential = await client.create("/a/s-", "x", { mode: "ephemeral-sequential", protected: true });
    for (const { path, stat } of [plain, ephemeral, sequential]) expect(stat).toEqual(await client.exists(path));
    expect(sequential.stat.ephemeralOwner).toBe(client.session.id);
  });
});

test.each(releases)("on %s locks, leader election and fenced writes work", async (version) => {
  await serve(version, async ({ client }) => {
    const mutex = new Mutex(client, "/lock");
    const first = await mutex.acquire();
    const next = mutex.acquire();
    await first.transaction().create("/written", "by the first").commit();
    await first.release();
    await using second = await next;
    expect(second.fencingToken).toBeGreaterThan(first.fencingToken);
    await new LeaderLatch(client, "/leader", { id: "one" }).run(async (term) => term.assertHeld());
  });
});

test("a feature that the server lacks rejects with the required version, without a disconnect", async () => {
  await serve("3.4.13", async ({ client }) => {
    const expectUnsupported = async (call: Promise<unknown>, capability: string, since: string): Promise<void> => {
      const error: unknown = await call.catch((reason: unknown) => reason);
      expect(error).toBeInstanceOf(UnsupportedError);
      expect(error).toMatchObject({ capability, message: expect.stringContaining(`ZooKeeper ${since} or newer`) });
    };
    await expectUnsupported(client.create("/t", null, { ttlMs: 1000 }), "ttl", "3.5");
    await expectUnsupported(client.create("/c", null, { mode: "container" }), "containers", "3.5");
    await expectUnsupported(
      client.transaction().create("/c", null, { mode: "container" }).commit(),
      "containers",
      "3.5",
    );
    await expectUnsupported(client.whoAmI(), "who-am-i", "3.7");
    await expectUnsupported(client.ephemerals(), "ephemerals", "3.6");
    await expectUnsupported(client.countDescendants("/"), "count-descendants", "3.6");
    await expectUnsupported(client.ensembleConfig(), "reconfig", "3.5");
    await expectUnsupported((async () => new Queue(client, "/q"))(), "persistent-watches", "3.6");
  });
});

test("the client detects upgrades and downgrades at the same address", async () => {
  const versions = ["3.4.13", "3.9.6", "3.6.4", "3.4.13", "3.4.13", "3.9.6"];
  const found: string[] = [];
  let port = 0;
  for (const version of versions) {
    await using server = await EmbeddedServer.start({ version, port });
    port = server.port;
    await using client = await connect(server.connectString);
    found.push(`${client.serverVersion}`);
    await client.create("/works");
  }
  // The client infers a minimum version from the requests that a server supports, and 3.7 added the last of them.
  expect(found).toEqual(["3.4", "3.7", "3.6", "3.4", "3.4", "3.7"]);
});

test("the client does not repeat a version probe that made the server disconnect", async () => {
  await using server = await EmbeddedServer.start({ version: "3.4.13" });
  await using first = await connect(server.connectString);
  const hungUp = server.stats.dropped["malformed-request"];
  expect(hungUp).toBeGreaterThan(0);
  await using second = await connect(server.connectString);
  server.dropConnections();
  await Promise.all([first.exists("/"), second.exists("/")]);
  expect(server.stats.dropped["malformed-request"]).toBe(hungUp);
});
