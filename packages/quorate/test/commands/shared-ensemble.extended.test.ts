/** The command beside the trees of Kafka, Solr and unknown programs. `test/interop/kafka.test.ts` runs the real Kafka. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type Client, readAcl } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { type Called, call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let file: string;

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  server = zookeeper.server;
  client = await zookeeper.open();
  file = join(await zookeeper.temporaryDirectory(), "export.json");
  await store("/kafka/brokers/seqid", "/kafka/brokers/topics/orders", "/kafka/brokers/ids/1");
});

afterEach(() => {
  vi.unstubAllEnvs();
});

const topics = "/kafka/brokers/topics";
const quorate = (...args: readonly string[]): Promise<Called> => call(args, server);
const textOf = async (path: string): Promise<string> => Buffer.from((await client.get(path)).data ?? []).toString();
const keptNone = expect.stringMatching(/^kept no history, because Kafka .*--keep/);
const silent = { status: 0, stderr: "" };

async function store(...paths: readonly string[]): Promise<void> {
  for (const path of paths) await client.create(path, "{}", { parents: true });
}

describe("a write among Kafka's znodes", () => {
  test.for([
    ["", `${topics}/orders`],
    ["", "/kafka/brokers/ids/1"],
    ["/kafka", "/brokers/topics/orders"],
    ["/kafka/brokers", "/topics/orders"],
    [topics, "/orders"],
  ] as const)("config set in the chroot %j starts no history for %s", async ([chroot, path]) => {
    const called = await quorate("config", "set", path, '{"a":1}', "--connect", server.connectString + chroot);
    expect(called).toMatchObject({ status: 0, stderr: keptNone });
    expect(await textOf(chroot + path)).toBe('{"a":1}');
    expect([await client.children(topics), await client.children("/kafka/brokers/ids")]).toEqual([["orders"], ["1"]]);
  });

  test("config edit starts no history for a topic", async () => {
    skipWithout("POSIX commands");
    vi.stubEnv("VISUAL", "printf [1] >");
    expect(await quorate("config", "edit", `${topics}/orders`)).toMatchObject({ status: 0, stderr: keptNone });
    expect([await textOf(`${topics}/orders`), await client.children(topics)]).toEqual(["[1]", ["orders"]]);
  });

  test("config set warns of a topic's history at each write, with a repair that leaves only topics", async () => {
    const first = await quorate("config", "set", `${topics}/orders`, "[1]", "--keep=5");
    const second = await quorate("config", "set", `${topics}/orders`, "[2]");
    expect(second.stderr).toBe(first.stderr);
    expect(await client.children(`${topics}/.history/orders`)).toHaveLength(3);
    expect((await quorate("config", "set", `${topics}/other`, "[2]")).stderr).toBe(first.stderr);
    await client.delete(`${topics}/other`);
    const [, repair = ""] = /^warning: .*Kafka.*run: quorate (.*)/.exec(first.stderr) ?? [];
    expect(await quorate(...repair.split(" "))).toMatchObject({ status: 0 });
    expect(await client.children(topics)).toEqual(["orders"]);
  });

  test("config set keeps a history in an application's own brokers/topics", async () => {
    expect(await quorate("config", "set", "/app/brokers/topics/orders", "{}")).toMatchObject(silent);
    expect(await client.children("/app/brokers/topics/.history")).toEqual(["orders"]);
  });
});

describe("the first history of a directory", () => {
  test("config set names it once beside an existing znode, and keeps it for a rollback", async () => {
    await store("/app/a", "/app/b");
    const { stderr } = await quorate("config", "set", "/app/a", "[1]");
    expect(stderr).toMatch(/^created \/app\/\.history; .*'quorate set'\n$/);
    expect(await quorate("config", "set", "/app/b", "[1]")).toMatchObject(silent);
    expect([(await quorate("config", "rollback", "/app/a", "0")).status, await textOf("/app/a")]).toEqual([0, "{}"]);
  });

  test.for(["--quiet", "--json"])("config set %s does not name it", async (flag) => {
    await store("/app/a");
    expect(await quorate("config", "set", "/app/a", "[1]", flag)).toMatchObject(silent);
  });
});

describe("a copy", () => {
  async function copy(from: string, to: string, ...flags: readonly string[]): Promise<Called> {
    await quorate("export", from, "-o", file);
    return quorate("import", file, to, ...flags);
  }

  const importNodes = async (...nodes: readonly object[]): Promise<Called> => {
    await writeFile(file, JSON.stringify({ format: "quorate-tree-1", root: "/copy", nodes }));
    return quorate("import", file);
  };

  test("import restores Kafka's next broker id, and ignores a topic's digits", async () => {
    await store(`${topics}/orders-1700000000`, "/kafka/config/topics/orders-1700000000");
    for (let broker = 0; broker < 3; broker++) await client.set("/kafka/brokers/seqid", "{}");
    expect(await quorate("export", "/kafka")).toMatchObject(silent);
    expect(await copy("/kafka", "/copy")).toMatchObject(silent);
    expect(await client.exists("/copy/brokers/seqid")).toMatchObject({ version: 3 });
    expect(await textOf("/copy/brokers/seqid")).toBe("{}");
  });

  test("import rejects an export without Kafka's next broker id, unless --restart-numbers is set", async () => {
    const called = await importNodes({ path: "brokers/seqid", data: null });
    expect(called).toMatchObject({ status: 2, stderr: expect.stringContaining("export Kafka's tree again") });
    expect(await client.exists("/copy")).toBeUndefined();
    expect(await quorate("import", file, "--restart-numbers")).toMatchObject({ status: 0 });
    expect(await quorate("import", file)).toMatchObject(silent);
  });

  test("import rejects a history among Kafka's topics, but not among an application's", async () => {
    await store(`${topics}/.history`);
    const rejected = { status: 2, stderr: expect.stringContaining("/copy/brokers/topics/.history would keep Kafka") };
    expect(await copy("/kafka", "/copy", "--restart-numbers")).toMatchObject(rejected);
    expect(await client.exists("/copy")).toBeUndefined();
    await store("/copy/brokers/seqid");
    expect(await copy(topics, "/copy/brokers/topics")).toMatchObject(rejected);
    expect(await copy(topics, "/app/brokers/topics")).toMatchObject(silent);
  });

  test("import restores the sequence counter of an application's config/topics", async () => {
    await store("/app/config/topics/t-0000000005");
    await copy("/app", "/copy");
    const { path } = await client.create("/copy/config/topics/t-", null, { mode: "persistent-sequential" });
    expect(path).toBe("/copy/config/topics/t-0000000006");
  });

  test("export --acl accepts an entry without permissions", async () => {
    await client.create("/app", "{}", { acl: [...readAcl, { perms: 0, id: { scheme: "ip", id: "127.0.0.1" } }] });
    expect(await quorate("export", "/app", "--acl")).toMatchObject(silent);
  });

  test("export marks a protected chroot", async () => {
    await client.create("/secret", "{}", { acl: readAcl });
    const { stdout } = await quorate("export", "/", "--connect", `${server.connectString}/secret`);
    expect(JSON.parse(stdout)).toMatchObject({ nodes: [{ path: "", protected: true }] });
  });

  test("import names a znode that only the default ACL makes too large", async () => {
    const nodes = [{ path: "", data: "x".repeat(1_048_575 - 47 - "/copy".length) }];
    await writeFile(file, JSON.stringify({ format: "quorate-tree-1", root: "/copy", nodes }));
    expect((await quorate("import", file, "--default-acl", "ip:127.0.0.1/32:cdrwa")).stderr).toContain(
      "/copy is too large",
    );
  });

  test("export marks a protected znode after a large open directory", async () => {
    await Promise.all(Array.from({ length: 300 }, (_, index) => client.create(`${topics}/${index}`)));
    await store("/kafka/config/users/of/alice");
    await client.setAcl("/kafka/config/users/of/alice", readAcl);
    const { stdout } = await quorate("export", "/kafka", "--json");
    const { nodes } = JSON.parse(stdout) as { nodes: { protected?: true }[] };
    expect(nodes.filter((node) => node.protected)).toMatchObject([{ path: "config/users/of/alice" }]);
  });

  test.for([
    [0, true],
    [1, false],
  ] as const)("export warns of a znode with %d bytes too many only if import rejects it", async ([extra, fits]) => {
    await store("/big/a");
    await client.set("/big/a", "x".repeat(1_048_575 - 47 - "/big/a".length + extra));
    const exported = await quorate("export", "/big", "-o", file, "--quiet");
    await client.delete("/big/a");
    const imported = await quorate("import", file);
    const stderr = fits ? "" : expect.stringContaining("/big/a");
    expect([exported, imported]).toMatchObject([{ status: 0, stderr }, { stderr }]);
    expect(imported.status === 0).toBe(fits);
  });

  test("import names a znode above the size limit", async () => {
    const { status, stderr } = await importNodes({ path: "configs/model.bin", data: "x".repeat(1_100_000) });
    expect([status, stderr]).toEqual([2, expect.stringContaining("/copy/configs/model.bin exceeds")]);
  });
});

test("check reports a stalled queue of Curator, but not a request that Solr works on, or a topic", async () => {
  await store("/solr/overseer/collection-queue-work/qn-0000000000");
  await store(`${topics}/queue-1700000000`, "/app/jobs/qn-0000000001");
  const statusOf = async (path: string) => (await quorate("check", path, "--stalled-after", "1ms")).status;
  await eventually(async () => (await statusOf("/app")) === 1);
  expect(await statusOf("/solr")).toBe(0);
  expect(await statusOf("/kafka")).toBe(0);
});
