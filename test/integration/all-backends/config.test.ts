import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ConfigCollection, ConfigTree, ConfigWatcher, deleteConfig, type InvalidConfig } from "@quorate/config";
import { type Client, connect, digestAcl, znodePath } from "@quorate/core";
import { afterEach, beforeEach, describe, expect, inject, test } from "vitest";
import { watchersBelow } from "../../support/client/watched-paths.ts";
import { eventually } from "../../support/eventually.ts";
import { loggedText } from "../../support/failures.ts";
import { refusingPort } from "../../support/network/refusing-port.ts";
import { ownPath } from "../../support/servers/own-path.ts";

const { members } = inject("zookeeper");

/** Each client connects to one specific server. */
let clients: Client[];
let observer: Client;
let root: string;
let path: string;

beforeEach(async () => {
  clients = [];
  observer = await connectTo(0);
  root = await ownPath(observer);
  path = `${root}/app`;
});

afterEach(async () => {
  await Promise.all(clients.map((client) => client.close()));
});

async function connectTo(member: number): Promise<Client> {
  const client = await connect(members[member % members.length] as string);
  clients.push(client);
  return client;
}

interface Settings {
  readonly n: number;
}

/** A minimal schema. The package's own tests cover real schema libraries. */
const schema = {
  "~standard": {
    version: 1,
    vendor: "test",
    validate: (value: unknown) =>
      typeof (value as Settings | null)?.n === "number"
        ? { value: value as Settings }
        : { issues: [{ message: `is ${JSON.stringify(value)}`, path: ["n"] }] },
    types: undefined as { readonly input: Settings; readonly output: Settings } | undefined,
  },
} as const;

async function stored(at: string = path): Promise<string> {
  await observer.sync(at, { quorum: true });
  return Buffer.from((await observer.get(at)).data ?? []).toString();
}

describe("ConfigWatcher", () => {
  test("sees a znode being created, changed, deleted and recreated through another server", async () => {
    const client = await connectTo(1);
    const opening = ConfigWatcher.open(client, path, { schema });
    await observer.create(path, '{"n": 0}');
    await using config = await opening;
    const versions: { mzxid: bigint; version: number; n: number }[] = [];
    config.on("change", ({ mzxid, version, value }) => versions.push({ mzxid, version, n: value.n }));
    const set = await observer.set(path, '{"n": 1}');
    await eventually(() => config.value.n === 1);
    await observer.delete(path);
    await eventually(() => config.missing);
    expect(config.value.n).toBe(1);
    const created = await observer.create(path, '{"n": 2}');
    await eventually(() => config.value.n === 2);
    expect(versions).toEqual([
      { mzxid: set.mzxid, version: 1, n: 1 },
      { mzxid: created.stat.mzxid, version: 0, n: 2 },
    ]);
  });

  test("keeps the last valid value after an invalid change, and does not expose the invalid data", async () => {
    await observer.create(path, '{"n": 0}');
    await using config = await ConfigWatcher.open(await connectTo(1), path, { schema });
    const invalid: InvalidConfig[] = [];
    config.on("invalid", (event) => invalid.push(event));
    const { mzxid } = await observer.set(path, '{"n": "hunter2"}');
    await eventually(() => invalid.length === 1);
    expect(invalid[0]).toMatchObject({ version: 1, mzxid, reason: "schema", issues: [{ path: ["n"] }] });
    expect(loggedText(invalid)).not.toContain("hunter2");
    expect([config.value.n, config.stale]).toEqual([0, false]);
  });

  test.each([undefined, 4])("edit() through all servers loses no change (history: %s)", async (history) => {
    await observer.create(path, '{"n": 0}');
    const configs = await Promise.all(
      [0, 1, 2].map(async (member) => ConfigWatcher.open(await connectTo(member), path, { schema, history })),
    );
    const edits = configs.flatMap((config) => Array.from({ length: 8 }, () => config.edit(({ n }) => ({ n: n + 1 }))));
    await Promise.all(edits);
    expect(JSON.parse(await stored())).toEqual({ n: 24 });
    await eventually(() => configs.every(({ value }) => value.n === 24));
    await Promise.all(configs.map((config) => config.close()));
  });

  test("has the written value as soon as edit() resolves", async () => {
    await using config = await ConfigWatcher.open(await connectTo(1), `${path}/deep`, { schema, default: { n: 5 } });
    for (let n = 6; n < 26; n++) {
      const written = await config.edit((draft) => ({ n: draft.n + 1 }));
      expect(config.version).toEqual(written);
      expect(config.value.n).toBe(n);
    }
  });

  test("close() removes all watches from the servers", async () => {
    await observer.create(path, '{"n": 0}');
    const client = await connectTo(1);
    const config = await ConfigWatcher.open(client, path, { schema, history: 2 });
    const tree = await ConfigTree.open(client, root);
    await eventually(async () => (await watchersBelow(members, root)).size > 0);
    await config.close();
    await tree.close();
    await eventually(async () => (await watchersBelow(members, root)).size === 0);
  });

  test("open() uses the snapshot file while ZooKeeper is unreachable", async () => {
    const directory = await mkdtemp(join(tmpdir(), "quorate-config-"));
    const options = { schema, snapshotFile: join(directory, "app"), snapshotAfterMs: 100 };
    try {
      await observer.create(path, '{"n": 7}');
      const before = await ConfigWatcher.open(await connectTo(1), path, options);
      await before.close();
      expect(JSON.parse(await readFile(options.snapshotFile, "utf8"))).toHaveProperty("sha256");
      await using unreachable = await refusingPort();
      await using alone = await connect(unreachable.connectString, { waitForSession: false });
      await using config = await ConfigWatcher.open(alone, path, options);
      expect(config.version).toMatchObject({ value: { n: 7 }, stale: true, source: "snapshot" });
      alone.setServers(members[0] as string);
      await eventually(() => !config.version.stale && !config.stale);
      await observer.sync(path, { quorum: true });
      expect(config.version.mzxid).toBe((await observer.exists(path))?.mzxid);
    } finally {
      await rm(directory, { recursive: true });
    }
  });
});

describe("the history of a ConfigWatcher", () => {
  test("is written atomically with the value, is trimmed to its length, and supports rollback()", async () => {
    await observer.create(path, '{"n": 0}');
    await using config = await ConfigWatcher.open(await connectTo(1), path, { schema, history: 3, author: "ann" });
    await using other = await ConfigWatcher.open(await connectTo(2), path, { schema, history: 3, author: "bob" });
    for (let n = 1; n <= 3; n++) await (n % 2 === 0 ? other : config).set({ n });
    await observer.sync(path, { quorum: true });
    const head = `${root}/.history/app`;
    const names = (await observer.children(head)).sort();
    expect(names).toHaveLength(3);
    const node = await observer.exists(path);
    expect((await observer.exists(`${head}/${names[2]}`))?.czxid).toBe(node?.mzxid);
    expect((await observer.exists(head))?.mzxid).toBe(node?.mzxid);
    const kept = await config.history();
    expect(kept.map(({ version, author, value }) => [version, author, value?.n])).toEqual([
      [3, "ann", 3],
      [2, "bob", 2],
      [1, "ann", 1],
    ]);
    await config.rollback(1);
    expect(JSON.parse(await stored())).toEqual({ n: 1 });
    await eventually(() => other.value.n === 1 && other.version.author === "ann");
  });

  test("copies the znode's ACL, and requires the acl option if the server hides it", async () => {
    const client = await connectTo(1);
    const acl = [digestAcl("app", "secret")];
    await client.addAuth({ scheme: "digest", username: "app", password: "secret" });
    await client.create(path, '{"n": 0}', { acl });
    await using config = await ConfigWatcher.open(client, path, { schema, history: 3 });
    await config.set({ n: 1 });
    await observer.sync(root, { quorum: true });
    const [name] = await client.children(`${root}/.history/app`);
    await expect(observer.get(`${root}/.history/app/${name}`)).rejects.toMatchObject({ code: "NO_AUTH" });

    // All permissions except ADMIN.
    const writable = [digestAcl("app", "secret", 0b01111), digestAcl("admin", "secret")];
    await client.create(`${root}/written`, '{"n": 0}', { acl: writable });
    await using written = await ConfigWatcher.open(client, `${root}/written`, { schema, history: 3 });
    await expect(written.set({ n: 1 })).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
    await using given = await ConfigWatcher.open(client, `${root}/written`, { schema, history: 3, acl: writable });
    await given.set({ n: 1 });
    expect(await client.children(`${root}/.history/written`)).toHaveLength(2);
  });
});

describe("ConfigTree", () => {
  test("applies each transaction atomically across layers during bursts of changes", async () => {
    const [low, high] = [`${root}/low`, `${root}/high`];
    await observer.transaction().create(low).create(high).create(`${low}/a`, "0").create(`${low}/b`, "0").commit();
    await observer.create(`${high}/c`, "0");
    await using tree = await ConfigTree.open(await connectTo(1), [low, high]);
    const seen: Readonly<Record<string, unknown>>[] = [];
    tree.on("change", ({ value }) => seen.push(value));
    for (let round = 1; round <= 60; round++) {
      const data = String(round);
      await observer.transaction().set(`${low}/a`, data).set(`${high}/c`, data).set(`${low}/b`, data).commit();
      // A tree may publish nothing until the changes pause.
      if (round % 20 === 0) await eventually(() => tree.value["a"] === round);
    }
    expect(seen.length).toBeGreaterThan(1);
    for (const value of seen) expect([value["b"], value["c"]]).toEqual([value["a"], value["a"]]);
  });

  test("reports changes key by key", async () => {
    await observer.create(`${root}/t/db/host`, '"a"', { parents: true });
    await using tree = await ConfigTree.open(await connectTo(1), `${root}/t`);
    const seen: string[] = [];
    tree.on("change", ({ changes }) =>
      seen.push(...changes.map(({ type, path: keys }) => `${type} ${keys.join(".")}`)),
    );
    await observer
      .transaction()
      .set(`${root}/t/db/host`, '"b"')
      .create(`${root}/t/db/port`, "1")
      .create(`${root}/t/x`, '{"y": {"z": 1}}')
      .commit();
    await eventually(() => seen.length === 3);
    await observer.delete(`${root}/t/db`, { recursive: true });
    await eventually(() => !("db" in tree.value));
    expect(seen.slice(0, 3)).toEqual(["changed db.host", "added db.port", "added x.y.z"]);
  });
});

describe("ConfigCollection", () => {
  test("validates each child alone, and reflects another server's writes after sync()", async () => {
    const child = (key: string): string => `${path}/${znodePath`${key}`}`;
    await observer.create(child("ann@example.com"), '{"n": 1}', { parents: true });
    await observer.create(child("bob"), '{"n": "one"}');
    await using tenants = await ConfigCollection.open(await connectTo(1), path, { schema });
    const stateAfterSync = async () => {
      await tenants.sync();
      return { values: Object.fromEntries(tenants), invalid: [...tenants.invalid.keys()] };
    };
    expect(await stateAfterSync()).toEqual({ values: { "ann@example.com": { n: 1 } }, invalid: ["bob"] });

    await observer.set(child("ann@example.com"), "");
    await observer.set(child("bob"), '{"n": 2}');
    expect(await stateAfterSync()).toEqual({
      values: { "ann@example.com": { n: 1 }, bob: { n: 2 } },
      invalid: ["ann@example.com"],
    });

    await observer.delete(child("ann@example.com"));
    await observer.delete(child("bob"));
    await observer.create(child("bob"), "{");
    expect(await stateAfterSync()).toEqual({ values: {}, invalid: ["bob"] });
  });
});

describe("deleteConfig()", () => {
  async function childrenOf(at: string): Promise<readonly string[]> {
    await observer.sync(at, { quorum: true });
    return observer.children(at);
  }

  test("deletes a configuration without a history, and then rejects with NO_NODE", async () => {
    const client = await connectTo(1);
    await observer.create(path, '{"n": 1}');
    await deleteConfig(client, path);
    expect(await childrenOf(root)).toEqual([]);
    await expect(deleteConfig(client, path)).rejects.toMatchObject({ code: "NO_NODE" });
  });

  test("deletes a configuration with its history, and keeps the history of its sibling", async () => {
    await using config = await ConfigWatcher.open(observer, path, { default: 0, history: 3 });
    await using sibling = await ConfigWatcher.open(observer, `${root}/other`, { default: 0, history: 3 });
    await Promise.all([config.set(1), config.set(2), sibling.set(1)]);
    await deleteConfig(await connectTo(1), path);
    expect(await childrenOf(root)).not.toContain("app");
    expect(await childrenOf(`${root}/.history`)).toEqual(["other"]);
  });

  test.for([undefined, 3])(
    "with a version keeps a successor with the same number, if history is %s",
    async (history) => {
      const client = await connectTo(1);
      const write = async () => {
        await using config = await ConfigWatcher.open(observer, path, { default: 0, history });
        return await config.set(1);
      };
      const first = await write();
      await deleteConfig(client, path, { version: first });
      await observer.sync(path, { quorum: true });
      const successor = await write();
      expect(successor.version).toBe(first.version);
      await expect(deleteConfig(client, path, { version: first })).rejects.toMatchObject({ code: "BAD_VERSION" });
      expect(await stored()).toMatch(/^1\s*$/);
      await deleteConfig(client, path, { version: successor });
      expect(await childrenOf(root)).not.toContain("app");
      expect(await observer.exists(`${root}/.history/app`)).toBeUndefined();
    },
  );
});
