import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ConfigWatcher } from "@quorate/config";
import { type Acl, Client, creatorAcl, digestAcl, openAcl, Permission, readAcl } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { Queue } from "@quorate/sync";
import type { EmbeddedServer } from "@quorate/testing";
import fc from "fast-check";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { aclText, parseAcl } from "../../src/cli/acl-text.ts";
import { commandGroups } from "../../src/cli/command-table.ts";
import { Output } from "../../src/cli/output.ts";
import { Interpreter } from "../../src/commands/shell/interpreter.ts";
import { type Called, call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let file: string;

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  server = zookeeper.server;
  client = await zookeeper.open();
  await client.addAuth({ scheme: "digest", username: "ops", password: "pw" });
  file = join(await zookeeper.temporaryDirectory(), "export.json");
  await client.create("/old");
});

afterEach(() => {
  vi.unstubAllEnvs();
});

const silent = { status: 0, stderr: "" };
const dryAndReal = [{ flags: ["--dry-run"] }, { flags: [] }];
const failure = (status: number, text: string): object => ({ status, stderr: expect.stringContaining(text) });
const logIn = (): void => void vi.stubEnv("QUORATE_AUTH", "digest:ops:pw");
const textAt = async (path: string): Promise<string> => Buffer.from((await client.get(path)).data ?? []).toString();
const aclAt = async (path: string) => (await client.getAcl(path)).acl;
const exportOld = (...flags: string[]): Promise<Called> => call(["export", "/old", "-o", file, "-q", ...flags], server);
const importTo = (path: string, ...flags: string[]): Promise<Called> => call(["import", file, path, ...flags], server);
const writeExport = (...nodes: object[]): Promise<void> =>
  writeFile(file, JSON.stringify({ format: "quorate-tree-1", root: "/old", nodes }));
const append = async (directory: string): Promise<string> =>
  (await client.create(`${directory}/id-`, "x", { mode: "persistent-sequential" })).path;

describe("protected data", () => {
  beforeEach(logIn);

  test.for(dryAndReal)("import $flags does not apply QUORATE_DEFAULT_ACL to a marked znode", async ({ flags }) => {
    await client.create("/old/password", "secret", { acl: creatorAcl });
    await exportOld();
    vi.stubEnv("QUORATE_DEFAULT_ACL", "open");
    expect(await importTo("/new", ...flags)).toMatchObject(failure(2, "--default-acl"));
    expect(await client.exists("/new")).toBeUndefined();
    await client.create("/new/password", "placeholder", { parents: true });
    expect(await importTo("/new", "--overwrite", ...flags)).toMatchObject(failure(4, "anyone could read"));
  });

  test("import in the shell applies the shell's --default-acl to a marked znode, but not the variable", async () => {
    await client.create("/old/password", "secret", { acl: creatorAcl });
    await exportOld();
    const printed = vi.spyOn(Output.prototype, "failure").mockImplementation(() => {});
    onTestFinished(() => printed.mockRestore());
    const importInShell = async (words: string[]): Promise<number> => {
      const options = { connect: server.connectString, defaultAcl: "open", quiet: true } as const;
      const shell = new Interpreter(options, commandGroups, words);
      try {
        return await shell.execute(`import '${file}' /new`);
      } finally {
        await shell.close();
      }
    };
    expect(await importInShell([])).toBe(2);
    expect(String(printed.mock.calls[0]?.[0])).toContain("quorate shell --default-acl");
    expect(await client.exists("/new")).toBeUndefined();
    expect(await importInShell(["--default-acl", "open"])).toBe(0);
  });

  test("import applies QUORATE_DEFAULT_ACL to the znodes that were open", async () => {
    await exportOld();
    vi.stubEnv("QUORATE_DEFAULT_ACL", "read");
    expect(await importTo("/new")).toMatchObject(silent);
    expect(await aclAt("/new")).toEqual(readAcl);
  });

  test.for(["0.0.0.0/0", "10.0.0.0/0"])("import --overwrite treats the network %s as public", async (network) => {
    await client.set("/old", "secret");
    await client.setAcl("/old", creatorAcl);
    await client.create("/new", "placeholder", { acl: parseAcl(`ip:${network}:cdrwa`) });
    await exportOld("--acl");
    expect(await importTo("/new", "--overwrite")).toMatchObject(failure(4, "anyone could read"));
    expect(await textAt("/new")).toBe("placeholder");
  });

  test.for([
    { kind: "secret", acl: creatorAcl },
    { kind: "world-readable", acl: [...readAcl, ...creatorAcl] },
  ])("import --overwrite restores a $kind configuration in place from an export without ACLs", async ({ acl }) => {
    await client.create("/old/app", "0", { acl });
    await using config = await ConfigWatcher.open(client, "/old/app", { history: 5 });
    await config.set(1);
    const before = await aclAt("/old/app");
    await exportOld();
    await config.set(2);
    expect(await importTo("/old", "--overwrite")).toMatchObject(silent);
    expect([await textAt("/old/app"), await aclAt("/old/app")]).toEqual([expect.stringMatching(/^1\s*$/), before]);
  });

  test("import --overwrite does not restore a secret in a znode that has become world-readable", async () => {
    await client.create("/old/app", "secret", { acl: creatorAcl });
    await exportOld();
    await client.set("/old/app", "public");
    await client.setAcl("/old/app", [...readAcl, ...creatorAcl]);
    expect(await importTo("/old", "--overwrite")).toMatchObject(failure(4, "--default-acl read"));
  });

  test("import gives missing parents the default ACL instead of the root's", async () => {
    await client.setAcl("/old", creatorAcl);
    await exportOld("--acl");
    expect(await importTo("/apps/eu/billing")).toMatchObject(silent);
    const acls = await Promise.all(["/apps", "/apps/eu", "/apps/eu/billing"].map(aclAt));
    expect(acls).toEqual([openAcl, openAcl, await aclAt("/old")]);
  });

  test("import of a protected root creates a missing chroot, but not the chroot's parent", async () => {
    await client.setAcl("/old", creatorAcl);
    await exportOld("--acl");
    const inChroot = (chroot: string) => call(["import", file, "/"], { connectString: server.connectString + chroot });
    expect(await inChroot("/apps/billing")).toMatchObject(failure(3, "parent of the chroot"));
    expect(await client.exists("/apps")).toBeUndefined();
    expect(await inChroot("/billing")).toMatchObject(silent);
  });

  test.for(dryAndReal)("import $flags rejects an open znode below a protected one", async ({ flags }) => {
    await client.create("/new", null, { acl: creatorAcl });
    await exportOld();
    expect(await importTo("/new/copy", ...flags)).toMatchObject(failure(2, "/new is protected"));
  });
});

describe("a directory whose ACL forbids creates", () => {
  const writeSealed = (entry: string): Promise<void> =>
    writeExport(
      { path: "", data: null, acl: [entry], counter: 7 },
      { path: "id-0000000003", data: "x", acl: ["world:anyone:r"] },
    );

  test.for([
    { entry: "world:anyone:ra", auth: undefined },
    { entry: "ip:127.0.0.1:ra", auth: undefined },
    { entry: "world:anyone:r", auth: "digest:ops:pw" },
  ])("import fills it before it sets the ACL $entry", async ({ entry, auth }) => {
    vi.stubEnv("QUORATE_AUTH", auth);
    await writeSealed(entry);
    expect(await importTo("/new")).toMatchObject(silent);
    expect([await client.children("/new"), await aclAt("/new")]).toEqual([["id-0000000003"], parseAcl(entry)]);
    expect(await importTo("/new")).toMatchObject({ ...silent, stdout: expect.stringMatching(/^0 created/) });
  });

  test.for(dryAndReal)("import $flags writes nothing if it could not set the ACL afterwards", async ({ flags }) => {
    await writeSealed("world:anyone:r");
    expect(await importTo("/apps/new", ...flags)).toMatchObject(failure(5, "import with credentials"));
    expect(await client.exists("/apps")).toBeUndefined();
  });

  test("a failed import grants others nothing meanwhile, and its repeat sets the ACL", async () => {
    logIn();
    await writeSealed("world:anyone:r");
    server.failNext({ op: "multi", path: /quorate-import/, when: "before" });
    expect(await importTo("/new")).toMatchObject(failure(6, "temporary ACLs"));
    const granting = (await aclAt("/new")).filter(({ perms }) => perms !== 0);
    expect(granting).toEqual([...readAcl, digestAcl("ops", "pw")]);
    expect(await importTo("/new")).toMatchObject(silent);
    expect(await aclAt("/new")).toEqual(readAcl);
  });
});

describe("znodes that the command cannot read after their import", () => {
  const ofOps = [digestAcl("ops", "pw")];
  const acl = ofOps.map(aclText);
  const writeSecrets = (rootAcl: readonly Acl[]): Promise<void> =>
    writeExport(
      { path: "", data: null, acl: rootAcl.map(aclText) },
      { path: "a", data: "1", acl },
      { path: "ids", data: null, acl, counter: 7 },
      { path: "ids/id-0000000003", data: "2", acl },
      { path: "z", data: "3", acl },
    );

  test.for([
    { root: "protected", rootAcl: ofOps, method: "create", at: "/new/z" },
    { root: "protected", rootAcl: ofOps, method: "setAcl", at: "/new" },
    { root: "protected", rootAcl: ofOps, method: "setAcl", at: "/new/ids" },
    { root: "open", rootAcl: openAcl, method: "create", at: "/new/ids" },
    { root: "open", rootAcl: openAcl, method: "setAcl", at: "/new/z" },
  ] as const)("import can be repeated after $method($at) fails in a $root root", async ({ rootAcl, method, at }) => {
    vi.stubEnv("QUORATE_AUTH", "digest:other:pw");
    await writeSecrets(rootAcl);
    const original = Client.prototype[method];
    const spy = vi.spyOn(Client.prototype, method).mockImplementation(function (this: Client, ...args: unknown[]) {
      return args[0] === at ? Promise.reject(new Error("stopped")) : Reflect.apply(original, this, args);
    });
    const failed = await importTo("/new").finally(() => spy.mockRestore());
    expect([failed, await importTo("/new")]).toMatchObject([failure(8, "stopped"), { status: 0 }]);
    const below = ["/new/a", "/new/ids", "/new/ids/id-0000000003", "/new/z"];
    expect(await Promise.all(["/new", ...below].map(aclAt))).toEqual([rootAcl, ...below.map(() => ofOps)]);
    expect(await append("/new/ids")).toBe("/new/ids/id-0000000007");
  });

  test("import skips and names them only with --skip, if no import is unfinished", async () => {
    await client.create("/old/a", "other", { acl: ofOps });
    await writeExport({ path: "a", data: "1", acl }, { path: "b", data: "2", acl });
    expect(await importTo("/old", "--overwrite")).toMatchObject(failure(5, "/old/a"));
    expect(await importTo("/old", "--skip")).toMatchObject(failure(0, "/old/a"));
    expect([await textAt("/old/a"), await textAt("/old/b")]).toEqual(["other", "2"]);
  });
});

test.for([
  { work: "restores the counters", nodeOf: () => ({ counter: 1 }) },
  { work: "checks the ACLs", nodeOf: (name: string) => ({ acl: [aclText(digestAcl(name, "pw"))] }) },
])("import $work of 20 znodes concurrently", async ({ nodeOf }) => {
  const names = Array.from({ length: 20 }, (_, index) => `n${index}`);
  await writeExport(...names.map((path) => ({ path, data: null, ...nodeOf(path) })));
  const prototype: ReturnType<Client["transaction"]> = Object.getPrototypeOf(client.transaction());
  const { commit } = prototype;
  let inFlight = 0;
  let roundTrips = 0;
  const spy = vi.spyOn(prototype, "commit").mockImplementation(function (this: typeof prototype, options) {
    if (inFlight++ === 0) roundTrips++;
    return commit.call(this, options).finally(() => inFlight--);
  });
  onTestFinished(() => spy.mockRestore());
  expect(await importTo("/old")).toMatchObject(silent);
  expect(spy.mock.calls.length).toBeGreaterThanOrEqual(20);
  expect(roundTrips).toBeLessThan(10);
});

describe.for(dryAndReal)("import $flags writes nothing", ({ flags }) => {
  test.for([
    { node: { path: "locked", data: "2" }, text: "no permission to write /old/locked" },
    { node: { path: "locked/child", data: "2" }, text: "no permission to create znodes in /old/locked" },
    { node: { path: "other", data: "2", acl: ["unknown:id:r"] }, text: "ACL" },
  ])("if the server would reject $node.path", async ({ node, text }) => {
    await client.create("/old/locked", "1", { acl: readAcl });
    await writeExport({ path: "first", data: "1" }, node);
    const { status, stderr } = await importTo("/old", "--overwrite", ...flags);
    expect([status === 0, stderr]).toEqual([false, expect.stringContaining(text)]);
    expect([await client.children("/old"), await textAt("/old/locked")]).toEqual([["locked"], "1"]);
  });

  test.for([
    { problem: "is read-only", acl: readAcl, data: "2", status: 5 },
    { problem: "would make the request too large", acl: openAcl, data: "2".repeat(600_000), status: 2 },
  ])("if a configuration's history $problem", async ({ acl, data, status }) => {
    await client.create("/old/app", "0");
    await using config = await ConfigWatcher.open(client, "/old/app", { history: 5 });
    await config.set(1);
    await client.setAcl("/old/.history/app", acl);
    await writeExport({ path: "first", data: "1" }, { path: "app", data });
    expect(await importTo("/old", "--overwrite", ...flags)).toMatchObject(failure(status, "nothing was written"));
    expect(await client.exists("/old/first")).toBeUndefined();
  });
});

describe("sequence counters", () => {
  async function emptyAt(counter: number): Promise<void> {
    server.setSequenceCounter("/old", counter - 1);
    await client.delete(await append("/old"));
    await exportOld();
  }

  test("import restores the counter of an emptied directory", async () => {
    await emptyAt(50);
    expect(await importTo("/new")).toMatchObject(silent);
    expect(await append("/new")).toBe("/new/id-0000000050");
  });

  test.for(["README", "at-1800000000"])("import restores the counter of a directory with only %s", async (name) => {
    await client.create(`/old/${name}`, "x");
    await emptyAt(50);
    expect(await importTo("/new")).toMatchObject(silent);
    expect(await append("/new")).toBe("/new/id-0000000050");
  });

  test("import succeeds, and names an emptied directory whose counter is too high", async () => {
    await emptyAt(150_000);
    expect(await importTo("/new")).toMatchObject(failure(0, "the sequence counter of /new"));
  });

  test("import says nothing about the high counter of a lock that was held", async () => {
    server.setSequenceCounter("/old", 150_000);
    await using _lease = await new Mutex(client, "/old").acquire();
    await exportOld();
    expect(await importTo("/new")).toMatchObject(silent);
  });

  test("import accepts a queue with high counters, whose new items come after the imported ones", async () => {
    const queue = new Queue<string>(client, "/old");
    await queue.put("done");
    await (await queue.take()).ack();
    for (const part of ["items", "claims"]) server.setSequenceCounter(`/old/${part}`, 150_000);
    await queue.put("imported");
    await exportOld();
    expect(await importTo("/new")).toMatchObject(silent);
    const copy = new Queue<string>(client, "/new");
    await copy.put("new");
    await using first = await copy.take();
    expect(first.value).toBe("imported");
  });
});

test("import reads the empty ACL of ClickHouse Keeper as an open one", async () => {
  await writeExport({ path: "", data: "x", acl: [] });
  expect([await importTo("/new"), await importTo("/new")]).toMatchObject([silent, silent]);
  expect(await aclAt("/new")).toEqual(openAcl);
});

test("import reads every tree that export writes, and its copy has the same export", { timeout: 120_000 }, async () => {
  logIn();
  const ids = [
    { scheme: "world", id: "anyone" },
    { scheme: "ip", id: "127.0.0.1" },
    { scheme: "ip", id: "10.0.0.0/8" },
    digestAcl("a, b\nc", "pw").id,
  ];
  const entries = fc.record({ id: fc.constantFrom(...ids), perms: fc.oneof(fc.constant(0), fc.nat(Permission.all)) });
  const ofOps: Acl = { ...digestAcl("ops", "pw"), perms: Permission.read | Permission.admin };
  const znodes = fc.record({
    parent: fc.nat(),
    name: fc.constantFrom("a", "a b", "ü", "-", "items", "id-0000000000"),
    data: fc.oneof(fc.constantFrom(null, "", "\ufeffx", "\0\r\n"), fc.string({ unit: "binary" }), fc.uint8Array()),
    acl: fc.array(entries, { maxLength: 3 }).map((others) => [...others, ofOps]),
    deletions: fc.nat(2),
  });
  const exportOf = async (path: string): Promise<unknown> => {
    expect(await call(["export", path, "--acl", "-o", file, "-q"], server)).toMatchObject(silent);
    return (JSON.parse(await readFile(file, "utf8")) as { nodes: unknown }).nodes;
  };
  let runs = 0;
  const property = fc.asyncProperty(fc.array(znodes, { maxLength: 6 }), async (tree) => {
    const root = `/tree${runs++}`;
    const acls = new Map<string, readonly Acl[]>([[root, openAcl]]);
    await client.create(root);
    for (const { parent, name, data, acl, deletions } of tree) {
      const path = `${[...acls.keys()][parent % acls.size]}/${name}`;
      if (acls.has(path)) continue;
      acls.set(path, acl);
      await client.create(path, data);
      for (let count = 0; count < deletions; count++) await client.delete(await append(path));
    }
    for (const [path, acl] of acls) await client.setAcl(path, acl);
    const exported = await exportOf(root);
    expect(await importTo(`${root}-copy`)).toMatchObject(silent);
    expect(await exportOf(`${root}-copy`)).toEqual(exported);
  });
  await fc.assert(property, { seed: 1, numRuns: 30, endOnFailure: true });
});
