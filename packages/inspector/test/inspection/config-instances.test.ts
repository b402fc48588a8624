import { type Client } from "@quorate/core";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { Inspection } from "../../src/inspection/inspection.ts";
import { configLayout } from "../../src/inspection/layouts/config.ts";
import { scanItems } from "../../src/inspection/scan.ts";
import { FakeTree } from "./layouts/tree.ts";
import { Reader } from "./support/reader.ts";

const path = "/config/flags";
const directory = "/config/.history/flags@instances";
const ephemeral = { mode: "ephemeral", parents: true } as const;
let client: Client;

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  client = await zookeeper.open();
  await client.create(path, "{}", { parents: true });
});

function report(id: string, seen: bigint, keys?: unknown): string {
  const rejected = keys === undefined ? undefined : { reason: "schema", keys };
  return JSON.stringify({ format: 1, id, version: 0, mzxid: "1", source: "zookeeper", seen: String(seen), rejected });
}

test("malformed, huge and oddly named reports are no items, and hide no other report", async () => {
  const { mzxid } = await client.set(path, "[]");
  const reports = {
    good: report("good", mzxid, []),
    empty: "",
    null: "null",
    keys: report("keys", mzxid, [{ toString: 1 }]),
    huge: report("x".repeat(500_000), mzxid, ["a"]),
    "a-lock-0000000001": "{",
    "a-latch-0000000001": "{",
    service: '{"name":"a","id":"a","address":"a","port":1,"registrationTimeUTC":1}',
  };
  for (const [name, data] of Object.entries(reports)) await client.create(`${directory}/${name}`, data, ephemeral);
  const writeOnly = [{ id: { scheme: "world", id: "anyone" }, perms: 2 }];
  await client.create(`${directory}/private`, "{}", { ...ephemeral, acl: writeOnly });
  // The servers remove empty containers one level at a time.
  await client.create("/services/.history", null, { parents: true });
  await client.create("/config/.history/gone@instances");
  const { items } = await scanItems(client, "/");
  expect(items).toEqual([
    expect.objectContaining({
      kind: "config",
      path,
      earlier: 0,
      instances: [
        { id: "good", state: "rejected", version: 0, issues: ["schema"] },
        { id: "private", state: "behind", issues: [] },
      ],
    }),
  ]);
});

test("updates() merges the reports of 1,000 instances, and lists 500 with the rejected ones first", async () => {
  const ids = Array.from({ length: 1_000 }, (_, index) => String(index).padStart(3, "0"));
  const before = await client.set(path, "{}");
  await client.create(directory, null, { parents: true });
  await Promise.all(ids.map((id) => client.create(`${directory}/${id}`, report(id, before.mzxid), ephemeral)));
  await using inspection = await Inspection.open(client);
  await using reader = new Reader(inspection);
  await eventually(() => reader.item("config", path)?.counts.applied === 1_000);
  reader.updates.length = 0;

  const { mzxid } = await client.set(path, "[]");
  const write = (id: string): Promise<unknown> =>
    client.set(`${directory}/${id}`, report(id, mzxid, id === "999" ? ["beta"] : undefined));
  await Promise.all(ids.filter((id) => id !== "998").map(write));
  await eventually(() => expect(reader.item("config", path)?.counts).toEqual({ rejected: 1, behind: 1, applied: 998 }));
  const listed = reader.item("config", path)?.instances.map(({ id }) => id);
  expect(listed).toEqual(["999", "998", ...ids.slice(0, 498)]);
  const sent = reader.updates.flatMap(({ put }) =>
    put.flatMap((item) => (item.kind === "config" ? item.instances : [])),
  );
  // One list for each report would be 500,000 rows.
  expect(sent.length).toBeLessThan(100_000);
  const problems = (): unknown => reader.updates.findLast((update) => update.problems !== undefined)?.problems;
  expect(problems()).toMatchObject([{ path, message: "version 2 rejected by 1 of 1000 instances: beta" }]);

  await client.set(path, "{}");
  await eventually(() => expect(problems()).toEqual([]));
});

test("an unchanged report is parsed once for a version of the configuration", () => {
  const tree = new FakeTree({ [path]: { data: "{}" }, [`${directory}/a`]: report("a", 1n) });
  const parse = vi.spyOn(JSON, "parse");
  onTestFinished(() => parse.mockRestore());
  for (let count = 0; count < 3; count++) configLayout.itemAt(path, tree, undefined);
  expect(parse).toHaveBeenCalledTimes(1);
});
