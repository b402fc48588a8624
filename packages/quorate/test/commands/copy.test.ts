import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ConfigWatcher } from "@quorate/config";
import { type Client, connect, creatorAcl, openAcl, Permission } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { Call, type Called, call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let file: string;

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  server = zookeeper.server;
  client = await zookeeper.open();
  file = join(await zookeeper.temporaryDirectory(), "export.json");
  await client.create("/old");
});

afterEach(() => {
  vi.unstubAllEnvs();
});

const silent = { status: 0, stderr: "" };
const failure = (status: number, text: string): object => ({ status, stderr: expect.stringContaining(text) });
const textAt = async (path: string): Promise<string> => Buffer.from((await client.get(path)).data ?? []).toString();
const aclAt = async (path: string) => (await client.getAcl(path)).acl;
const exportOld = (...flags: string[]): Promise<Called> => call(["export", "/old", "-o", file, "-q", ...flags], server);
const importNew = (...flags: string[]): Promise<Called> => call(["import", file, "/new", ...flags], server);
const writeExport = (...nodes: object[]): Promise<void> =>
  writeFile(file, JSON.stringify({ format: "quorate-tree-1", root: "/old", nodes }));

async function inDev(check: (connected: Client) => Promise<void>): Promise<void> {
  const serving = new Call(["dev", "--port", "0", "--import", file, "--json"], server);
  try {
    await serving.says(/\{.*\}/);
    await using connected = await connect((JSON.parse(serving.stdout) as { connectString: string }).connectString);
    await check(connected);
  } finally {
    serving.interrupt();
    await serving.result;
  }
}

describe("with a protected znode", () => {
  const hidden = { path: "", data: "secret", acl: ["digest:ops:x:cdrwa"] };

  beforeEach(async () => {
    vi.stubEnv("QUORATE_AUTH", "digest:ops:pw");
    await client.addAuth({ scheme: "digest", username: "ops", password: "pw" });
    await client.create("/old/password", "secret", { acl: creatorAcl });
  });

  test.for([[], ["--dry-run"]])("import %j rejects an export without ACLs before it writes", async (flags) => {
    expect(await exportOld()).toMatchObject(silent);
    expect(JSON.parse(await readFile(file, "utf8"))).toHaveProperty("nodes", [
      { path: "", data: null },
      { path: "password", data: "secret", protected: true },
    ]);
    expect(await importNew(...flags)).toMatchObject(failure(2, "--default-acl"));
    expect(await client.exists("/new")).toBeUndefined();
  });

  test("import --default-acl protects the copy of an export without ACLs", async () => {
    await exportOld();
    expect(await importNew("--default-acl", "creator")).toMatchObject(silent);
    expect(await aclAt("/new/password")).toEqual(await aclAt("/old/password"));
  });

  test.for([
    { exported: ["--acl"], imported: [], perms: Permission.all },
    { exported: ["--acl"], imported: [], perms: Permission.read },
    { exported: ["--acl"], imported: [], perms: Permission.write },
    { exported: [], imported: ["--default-acl", "creator"], perms: Permission.all },
  ])("import --overwrite fails until an open destination is protected: %j", async ({ exported, imported, perms }) => {
    await client.create("/old/added");
    await client.create("/new");
    const acl = [...creatorAcl, ...openAcl.map(({ id }) => ({ id, perms }))];
    await client.create("/new/password", "placeholder", { acl });
    await exportOld(...exported);
    expect(await importNew("--overwrite", ...imported)).toMatchObject(failure(4, "quorate acl --set"));
    expect([await textAt("/new/password"), await client.children("/new")]).toEqual(["placeholder", ["password"]]);
    await client.setAcl("/new/password", creatorAcl);
    expect(await importNew("--overwrite", ...imported)).toMatchObject(silent);
    expect(await textAt("/new/password")).toBe("secret");
  });

  test("import --overwrite --default-acl open publishes the data in an open destination", async () => {
    await client.create("/new/password", "placeholder", { parents: true });
    await exportOld();
    expect(await importNew("--overwrite", "--default-acl", "open")).toMatchObject(silent);
    expect(await textAt("/new/password")).toBe("secret");
  });

  test("import rejects hidden password hashes, unless --default-acl replaces them", async () => {
    await writeExport(hidden);
    expect(await importNew()).toMatchObject(failure(2, "hidden password hashes"));
    expect(await client.exists("/new")).toBeUndefined();
    expect(await importNew("--default-acl", "creator")).toMatchObject(silent);
    expect(await aclAt("/new")).toEqual(await aclAt("/old/password"));
  });

  test("dev --import opens znodes that are marked as protected or have hidden hashes", async () => {
    await writeExport(hidden, { path: "marked", data: "secret", protected: true });
    await inDev(async (dev) => {
      for (const path of ["/old", "/old/marked"]) expect((await dev.getAcl(path)).acl).toEqual(openAcl);
    });
  });
});

describe("with data in the root", () => {
  const inChroot = (chroot: string, ...flags: string[]): Promise<Called> =>
    call(["import", file, ...flags], { connectString: server.connectString + chroot });

  beforeEach(async () => {
    await client.set("/old", "settings");
    await client.create("/old/child", "1");
    await call(["export", "-o", file], { connectString: `${server.connectString}/old` });
  });

  test.for(["/new", "/deep/new"])("import creates the chroot %s with that data", async (chroot) => {
    expect(await inChroot(chroot)).toMatchObject({ status: 0, stdout: expect.stringContaining("2 created") });
    expect([await textAt(chroot), await textAt(`${chroot}/child`)]).toEqual(["settings", "1"]);
  });

  test.for(["/new", ""])("import into the existing root of the chroot %j requires --overwrite", async (chroot) => {
    await client.create("/new");
    expect(await inChroot(chroot)).toMatchObject(failure(4, "/ exists with different data"));
    expect(await client.exists(`${chroot}/child`)).toBeUndefined();
    expect(await inChroot(chroot, "--overwrite")).toMatchObject(silent);
    expect(await textAt(chroot || "/")).toBe("settings");
  });

  test("dev --import loads that data", () =>
    inDev(async (dev) => expect(Buffer.from((await dev.get("/")).data ?? []).toString()).toBe("settings")));
});

test.for([null, ""])("import treats the data %j of the root as empty", async (data) => {
  await writeExport({ path: "", data });
  await client.set("/old", data === null ? "" : null);
  for (const chroot of ["", "/old"])
    expect(await call(["import", file, "/"], { connectString: server.connectString + chroot })).toMatchObject(silent);
});

describe("sequence counters and versions", () => {
  const append = async (directory: string): Promise<number> =>
    Number((await client.create(`${directory}/job-`, "x", { mode: "persistent-sequential" })).path.slice(-10));

  async function storeConfig(version: number): Promise<void> {
    await client.create("/old/app", "0");
    const transaction = client.transaction();
    for (let count = 1; count < version; count++) transaction.set("/old/app", "0");
    await transaction.commit();
    await using config = await ConfigWatcher.open(client, "/old/app", { history: 5 });
    await config.set(1);
  }

  test("import restores a counter that is ahead of the highest name", async () => {
    await append("/old");
    server.setSequenceCounter("/old", 600);
    await exportOld();
    expect(await importNew()).toMatchObject(silent);
    expect(await append("/new")).toBe(600);
  });

  test.for(["a recorded counter", "names alone"])("import rejects a high counter, given %s", async (kind) => {
    server.setSequenceCounter("/old", 150_000);
    await append("/old");
    if (kind === "names alone") await writeExport({ path: "", data: null }, { path: "job-0000150000", data: "x" });
    else await exportOld();
    expect(await importNew()).toMatchObject(failure(2, "--restart-numbers"));
    expect(await client.exists("/new")).toBeUndefined();
    expect(await importNew("--restart-numbers")).toMatchObject(failure(0, "sequence counter of /new"));
    expect(await client.children("/new")).toEqual(["job-0000150000"]);
  });

  test("import does not take digits above the recorded counter for a sequence number", async () => {
    for (const name of ["0000904711", "release-1767225600"]) await client.create(`/old/${name}`);
    await exportOld();
    expect(await importNew()).toMatchObject(silent);
    expect(await append("/new")).toBe(2);
  });

  test("import accepts a timestamp in an export without counters", async () => {
    await writeExport({ path: "", data: null }, { path: "release-1767225600", data: "x" });
    expect(await importNew()).toMatchObject(failure(0, "look like timestamps"));
  });

  test("import restores a configuration version above 2,000", async () => {
    await storeConfig(2_100);
    await exportOld();
    expect(await importNew()).toMatchObject(silent);
    await using config = await ConfigWatcher.open(client, "/new/app", { history: 5 });
    expect(config.version).toMatchObject({ value: 1, version: 2_100 });
    await config.set(2);
    expect((await config.history()).map(({ version }) => version)).toEqual([2_101, 2_100, 2_099]);
  });

  test("import rejects a configuration version that it cannot restore", async () => {
    await storeConfig(7);
    await exportOld();
    await writeFile(file, (await readFile(file, "utf8")).replace('version\\":7', 'version\\":700000'));
    expect(await importNew()).toMatchObject(failure(2, "--restart-numbers"));
    expect(await client.exists("/new")).toBeUndefined();
  });

  test("import fails if a restoration fails, and completes it when it is repeated", async () => {
    await storeConfig(7);
    server.setSequenceCounter("/old", 40);
    await append("/old");
    await exportOld();
    server.failNext({ op: "multi", path: /quorate-import/, when: "before" });
    expect(await importNew()).toMatchObject(failure(6, "repeat the import"));
    expect(await importNew()).toMatchObject({ ...silent, stdout: expect.stringMatching(/^0 created/) });
    expect([await append("/new"), (await client.exists("/new/app"))?.version]).toEqual([41, 7]);
  });

  test("import --restart-numbers accepts a directory without the permission to restore its counter", async () => {
    const acl = ["world:anyone:cr"];
    await writeExport({ path: "", data: null, acl, counter: 6 }, { path: "job-0000000005", data: "x" });
    expect(await importNew()).toMatchObject(failure(5, "--restart-numbers"));
    expect(await importNew("--restart-numbers")).toMatchObject({ status: 0 });
  });

  test("import of an unchanged tree writes nothing", async () => {
    await storeConfig(7);
    await client.create("/old/0000004711");
    await append("/old");
    await exportOld();
    const stats = () => Promise.all(["/old", "/old/app"].map((path) => client.exists(path)));
    const before = await stats();
    expect(await call(["import", file], server)).toMatchObject(silent);
    expect(await stats()).toEqual(before);
  });
});
