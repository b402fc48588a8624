import { chmod, mkdir, readdir, readFile, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import type { ConfigSnapshotError } from "../../src/errors.ts";
import { type Binding, SnapshotFile, type SnapshotNode } from "../../src/live/snapshot.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const binding: Binding = { kind: "node", paths: ["/a"], codec: "json" };
const node = (data: string, version = 0): SnapshotNode => ({
  path: "/a",
  data: Buffer.from(data),
  stat: { czxid: 1n, mzxid: 2n ** 60n, version, mtime: 5n },
});

let directory: string;
let file: string;
let errors: ConfigSnapshotError[];

beforeEach(async () => {
  directory = await temporaryDirectory();
  file = join(directory, "deep", "app.snapshot");
  errors = [];
});

function open(as: Binding = binding): SnapshotFile {
  return new SnapshotFile(file, as, { servers: ["zk:2181"], state: "connected" }, (error) => errors.push(error));
}

async function saved(nodes: readonly SnapshotNode[] = [node("hunter2")]): Promise<void> {
  const snapshot = open();
  snapshot.save(nodes);
  await snapshot.settled();
  expect(errors).toEqual([]);
}

test("save() writes a file that only its owner can read, and leaves no temporary file", async () => {
  skipWithout("POSIX file modes");
  const before = Date.now();
  await saved();
  const snapshot = await open().read();
  expect(snapshot?.nodes).toEqual([node("hunter2")]);
  expect(snapshot?.savedAtMs).toBeGreaterThanOrEqual(before);
  expect((await stat(file)).mode & 0o777).toBe(0o600);
  expect((await stat(join(directory, "deep"))).mode & 0o777).toBe(0o700);
  expect(await readdir(join(directory, "deep"))).toEqual(["app.snapshot"]);
});

test("save() replaces a world-readable file with a private one", async () => {
  skipWithout("POSIX file modes");
  await saved();
  await chmod(file, 0o644);
  await saved();
  expect((await stat(file)).mode & 0o777).toBe(0o600);
});

test("read() restores a znode without data, and an empty list of znodes", async () => {
  const empty = { ...node(""), data: null };
  await saved([empty]);
  expect((await open().read())?.nodes).toEqual([empty]);
  await saved([]);
  expect((await open().read())?.nodes).toEqual([]);
});

test("save() writes the latest state if states arrive faster than they are written", async () => {
  const snapshot = open();
  for (let version = 0; version < 500; version++) snapshot.save([node("x", version)]);
  await snapshot.settled();
  expect((await open().read())?.nodes[0]?.stat.version).toBe(499);
  snapshot.confirm();
  await snapshot.settled();
  expect((await open().read())?.nodes[0]?.stat.version).toBe(499);
});

describe("read() ignores and reports a snapshot file", () => {
  test.each<[string, (text: string) => string | Buffer]>([
    ["that is truncated", (text) => text.slice(0, -20)],
    ["that is empty", () => ""],
    ["that holds other JSON", () => "{}"],
    ["that is not JSON", () => Buffer.from([0xff, 0x00])],
    ["whose data was modified", (text) => text.replace(/"data": "[^"]+"/, '"data": "aGFja2Vk"')],
    ["in another format", (text) => text.replace("snapshot/1", "snapshot/9")],
  ])("%s", async (_, spoil) => {
    await saved();
    await writeFile(file, spoil(await readFile(file, "utf8")));
    expect(await open().read()).toBeUndefined();
    expect(errors).toHaveLength(1);
    expect(errors[0]).toMatchObject({ code: "CONFIG_SNAPSHOT", file });
    expect(errors[0]?.message).not.toContain("hunter2");
  });

  test.each<[string, Binding]>([
    ["for another path", { ...binding, paths: ["/b"] }],
    ["for another codec", { ...binding, codec: "yaml" }],
    ["for a tree", { ...binding, kind: "tree" }],
  ])("written %s", async (_, other) => {
    await saved();
    expect(await open(other).read()).toBeUndefined();
    expect(errors[0]?.message).toMatch(/is ignored/);
  });
});

test("read() does not report a missing file", async () => {
  expect(await open().read()).toBeUndefined();
  expect(errors).toEqual([]);
});

test("read() and save() report I/O errors, and leave no temporary file", async () => {
  await mkdir(file, { recursive: true });
  expect(await open().read()).toBeUndefined();
  const snapshot = open();
  snapshot.save([node("x")]);
  await snapshot.settled();
  expect(errors.map(({ message }) => message)).toEqual([
    `snapshot file ${file} cannot be read`,
    `snapshot file ${file} cannot be written`,
  ]);
  expect(await readdir(join(directory, "deep"))).toEqual(["app.snapshot"]);
});
