import { ConfigWatcher, restoreConfigVersion } from "@quorate/config";
import { type Client } from "@quorate/core";
import { Queue, SharedValue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { beforeEach, describe, expect, test } from "vitest";
import { zookeeperForTest } from "../../../test/support/zookeeper.ts";
import { Inspection } from "../../inspector/src/inspection/inspection.ts";
import { call } from "./support/call.ts";

const path = "/app";
const maxVersion = 2 ** 31 - 1;
let server: EmbeddedServer;
let client: Client;

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  server = zookeeper.server;
  client = await zookeeper.open();
  await client.create(path, "{}");
});

/** Sets the version and the ACL version of these znodes. */
function startAt(version: number, paths = [path]): void {
  const { zxid, znodes } = server.snapshot();
  const changed = znodes.map((znode) =>
    paths.includes(znode.path) ? { ...znode, version, aversion: version } : znode,
  );
  server.load({ zxid, znodes: changed });
}

async function quorate(...args: (string | number)[]): Promise<void> {
  expect(await call(args.map(String), server)).toMatchObject({ status: 0 });
}

const textOf = (version: number): string => JSON.stringify({ version });
const openConfig = () => ConfigWatcher.open(client, path, { history: { keep: 10 } });

/** Each row writes once, on condition that the znode has the version. */
const writes: [name: string, write: (version: number) => Promise<unknown>, counter?: "aversion"][] = [
  ["client.set()", (version) => client.set(path, "{}", { version })],
  ["client.setAcl()", async (version) => client.setAcl(path, (await client.getAcl(path)).acl, { version }), "aversion"],
  ["a transaction", (version) => client.transaction().check(path, version).set(path, "{}", { version }).commit()],
  ["SharedValue.set()", (version) => new SharedValue(client, path).set({}, { version })],
  ["quorate set", (version) => quorate("set", path, "{}", "--version", version)],
  ["quorate acl", (version) => quorate("acl", path, "--set", "world:anyone:cdrwa", "--version", version), "aversion"],
  [
    "ConfigWatcher.set()",
    async (version) => {
      await using config = await openConfig();
      await config.set({ version }, { version: config.version });
      expect((await config.history()).slice(0, 2)).toMatchObject([{ version: (version + 1) | 0 }, { version }]);
    },
  ],
  [
    "the inspector's edit-config",
    async (version) => {
      await using inspection = await Inspection.open(client, { allowChanges: true });
      const mzxid = String((await client.get(path)).stat.mzxid);
      await inspection.change({ do: "edit-config", path, text: textOf(version), version, mzxid });
    },
  ],
];

describe.each([maxVersion - 1, -3])("from version %i", (start) => {
  const versions = [0, 1, 2, 3].map((count) => (start + count) | 0);

  test.each(writes)("%s accepts each version of the znode", async (_name, write, counter) => {
    startAt(start);
    for (const version of versions) {
      await write(version);
      expect(await client.exists(path)).toMatchObject({ [counter ?? "version"]: (version + 1) | 0 });
    }
  });

  test("put() fills a bounded queue", async () => {
    const queue = new Queue(client, "/queue", { maxItems: 5 });
    await queue.put(0);
    startAt(start, ["/queue/items", "/queue/capacity"]);
    for (const version of versions) await queue.put(version);
    expect(await client.exists("/queue/capacity")).toMatchObject({ version: (start + 4) | 0 });
    // A put is not a retry, which the version of items/ counts.
    expect(await client.exists("/queue/items")).toMatchObject({ numChildren: 5, version: start });
  });

  test("SharedValue.set() accepts a version that is newer than the last one that it returned", async () => {
    startAt(start);
    const value = new SharedValue(client, path);
    await value.get();
    await client.set(path, "{}");
    const { version } = await client.set(path, "{}");
    expect(await value.set({}, { version })).toMatchObject({ version: version + 1 });
  });

  test("config set, diff and rollback accept the versions in the history", async () => {
    startAt(start);
    for (const version of versions.slice(0, 2))
      await quorate("config", "set", path, textOf(version), "--version", version);
    const negative = (start + 2) | 0;
    await quorate("config", "rollback", path, start);
    await quorate("config", "diff", path, negative, negative);
    await quorate("config", "rollback", path, negative);
    expect(Buffer.from((await client.get(path)).data ?? []).toString()).toBe(textOf(start + 1));
  });
});

test("quorate delete checks a negative version", async () => {
  startAt(-5);
  expect(await call(["delete", path, "--version", "-6"], server)).toMatchObject({ status: 4 });
  await quorate("delete", path, "--version", -5);
});

test("SharedValue.set() rejects a negative version that another write has reused", async () => {
  startAt(-5);
  const value = new SharedValue(client, path);
  await value.get();
  await client.set(path, "{}");
  startAt(-5);
  await expect(value.set({}, { version: -5 })).rejects.toMatchObject({ code: "BAD_VERSION" });
});

test.each([0, -1])("config set --version -1 writes nothing to a znode at version %i", async (version) => {
  startAt(version);
  expect(await call(["config", "set", path, textOf(1), "--version", "-1"], server)).toMatchObject({ status: 2 });
  expect(await client.exists(path)).toMatchObject({ version });
});

test("restoreConfigVersion() returns false for a copy whose history has a negative version", async () => {
  startAt(-5);
  await quorate("config", "set", path, textOf(1));
  startAt(0);
  expect(await restoreConfigVersion(client, path)).toBe(false);
});
