import { gzipSync } from "node:zlib";
import type { Client } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { beforeEach, expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { HoldHistory } from "../../src/inspection/hold-history.ts";
import { Inspection } from "../../src/inspection/inspection.ts";
import { Sessions } from "../../src/inspection/sessions.ts";
import { prettyPrint } from "../../src/page/json-text.ts";
import { linesBetween } from "../../src/page/line-diff.ts";
import type { LockItem } from "../../src/view.ts";
import { Reader } from "./support/reader.ts";

const path = "/config/app";
let client: Client;
let inspection: Inspection;

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  client = await zookeeper.open();
  await client.create(path, '{"a":1}', { parents: true });
  inspection = zookeeper.use(await Inspection.open(client, { allowChanges: true }));
});

async function stored(): Promise<string> {
  return Buffer.from((await client.get(path)).data ?? []).toString();
}

test("edit-config does not overwrite a znode that was recreated with the same version", async () => {
  const [opened] = await inspection.configVersions(path);
  await client.transaction().delete(path).create(path, '{"a":50}').commit();
  const change = { do: "edit-config", path, text: '{"a":2}', version: 0, mzxid: opened?.mzxid } as const;
  await expect(inspection.change(change)).rejects.toMatchObject({ code: "BAD_VERSION" });
  expect(await stored()).toBe('{"a":50}');
});

test("a rollback restores the chosen version if its number occurs twice", async () => {
  await inspection.change({ do: "edit-config", path, text: '{"a":2}', version: 0 });
  await client.transaction().delete(path).create(path, '{"a":50}').commit();
  await inspection.change({ do: "edit-config", path, text: '{"a":51}', version: 0 });
  const oldest = (await inspection.configVersions(path)).at(-1);
  await inspection.change({ do: "roll-back-config", path, version: 0, mzxid: oldest?.mzxid });
  expect(await stored()).toBe('{"a":1}');
});

test("a holder that reuses an earlier holder's path gets its own hold record", () => {
  const heldBy = (session: string): LockItem => ({
    kind: "lock",
    path: "/lock",
    type: "mutex",
    holders: [{ path: "/lock/lock-0000000000", id: session, session, sinceMs: 1 }],
    waiting: [],
  });
  const history = new HoldHistory();
  history.apply([{ item: heldBy("a"), before: undefined }], new Sessions(), 10);
  history.apply([{ item: heldBy("b"), before: heldBy("a") }], new Sessions(), 20);
  expect([...history].map(({ party, toMs }) => [party.id, toMs])).toEqual([
    ["a", 20],
    ["b", undefined],
  ]);
});

test("a child named block-0 is not mistaken for a holder of its parent's lock", async () => {
  await using reader = new Reader(inspection);
  await using _inner = await new Mutex(client, "/disks/block-0").acquire();
  await using _outer = await new Mutex(client, "/disks", { id: "anna" }).acquire();
  await eventually(() =>
    expect(reader.item("lock", "/disks")).toMatchObject({ holders: [{ id: "anna" }], waiting: [] }),
  );
});

test("an edit with JSON beyond the limits is rejected before it is written", async () => {
  const text = "[".repeat(5_000) + "]".repeat(5_000);
  await expect(inspection.change({ do: "edit-config", path, text, version: 0 })).rejects.toMatchObject({
    code: "CHANGE_REFUSED",
    message: expect.stringContaining("nesting limit"),
  });
  expect(await stored()).toBe('{"a":1}');
});

test("a version that decompresses to 15 MB is truncated, and can be replaced", async () => {
  await client.set(path, gzipSync(`[${"[],".repeat(5_000_000)}[]]`));
  const [newest] = await inspection.configVersions(path);
  expect([newest?.truncated, newest?.text.length]).toEqual([true, 2 * 1024 * 1024]);
  await inspection.change({ do: "edit-config", path, text: "{}", version: 1 });
  expect((await inspection.configVersions(path))[0]).toMatchObject({ version: 2, text: "{}" });
});

test("the page does not indent deeply nested JSON", () => {
  const text = "[".repeat(100_000) + "]".repeat(100_000);
  expect(prettyPrint(text) === text).toBe(true);
});

test("the diff of two documents without a common line removes and adds every line", () => {
  const lines = (sign: string, word: string): string[] =>
    Array.from({ length: 20_000 }, (_, i) => `${sign}${word}${i}`);
  expect(linesBetween(lines("", "a").join("\n"), lines("", "b").join("\n"))).toEqual([
    ...lines("-", "a"),
    ...lines("+", "b"),
  ]);
});
