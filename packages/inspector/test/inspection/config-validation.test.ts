import type { Client } from "@quorate/core";
import { expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { Inspection } from "../../src/inspection/inspection.ts";
import { Reader } from "./support/reader.ts";

// This file runs as an application that has not installed the optional TOML parser.
vi.mock("smol-toml", () => {
  throw new Error("not installed");
});

let client: Client;
let inspection: Inspection;
let count = 0;

zookeeperForFile(async (zookeeper) => {
  client = await zookeeper.open();
  inspection = zookeeper.use(await Inspection.open(client, { allowChanges: true }));
});

async function stored(text: string): Promise<string> {
  const path = `/config/${count++}`;
  await client.create(path, text, { parents: true });
  return path;
}

async function textAt(path: string): Promise<string> {
  return Buffer.from((await client.get(path)).data ?? []).toString();
}

test.each([
  ["a: 1", "a: 1\n\tb: 2", /not valid yaml: .* at line \d, column \d/],
  ["a: 1", '{"a": 1,}', /not valid json: .* at line 1, column 9/],
  ["a: 1", "", /is empty/],
  ["a=b", "a: b", /is yaml, but the configuration is properties/],
  ["a: [", "a: [1", /not valid yaml/],
  ["a: [", "", /is empty/],
  ["{oops", "a: 1", /not valid json/],
  ["{oops", "plain words", /not valid json/],
])("edit-config does not replace %j with %j, unless the format is text", async (before, text, message) => {
  const path = await stored(before);
  const change = { do: "edit-config", path, text, version: 0 } as const;
  const rejected = { code: "CHANGE_REFUSED", message: expect.stringMatching(message) };
  await expect(inspection.change(change)).rejects.toMatchObject(rejected);
  expect(await textAt(path)).toBe(before);
  await inspection.change({ ...change, format: "text" });
  expect(await textAt(path)).toBe(text);
});

test.each([
  ["a: [", "a: [1]"],
  ["{oops", "{}"],
  ["Welcome to the shop", "Closed: back at [noon"],
])("edit-config replaces the broken or plain text %j with %j", async (before, text) => {
  const path = await stored(before);
  await inspection.change({ do: "edit-config", path, text, version: 0 });
  expect(await textAt(path)).toBe(text);
});

/** Stores `first` in the history, and then `second` as a tool that keeps no history does. */
async function overwritten(first: string, second: string): Promise<{ path: string; version: number }> {
  const path = await stored("");
  await inspection.change({ do: "edit-config", path, text: first, version: 0, format: "text" });
  await client.set(path, second);
  return { path, version: 2 };
}

test.each([
  ["a: off\nb: 1", "a = off\nb: 1", "properties", "yaml"],
  ["a: off\nb: 1", '{"error":"not found"}', "json", "yaml"],
  ["10s", '{"error":"not found"}', "json", "text"],
  ["a: off\nb: 1", "not found", "text", "yaml"],
] as const)("edit-config requires a format after %j was overwritten with %j", async (good, bad, format, previous) => {
  const target = await overwritten(good, bad);
  expect((await inspection.configVersions(target.path))[0]).toMatchObject({ format, previousFormat: previous });
  const message = expect.stringContaining(`looks like ${format}, but the previous one like ${previous}`);
  for (const text of [good, `${bad}\n`]) {
    const change = inspection.change({ do: "edit-config", ...target, text });
    await expect(change).rejects.toMatchObject({ code: "CHANGE_REFUSED", message });
  }
  expect(await textAt(target.path)).toBe(bad);
  await inspection.change({ do: "edit-config", ...target, text: good, format: previous });
  expect(await textAt(target.path)).toBe(good);
});

test.each([
  ["a: 1", "a: 2", "a: 3"],
  ["", "a: 1", "a: 2"],
  ["port = 80", "port = 80\nhost = db", "port = 81\nhost = db"],
  ["a: off\nb: 1", "", "a: off\nb: 2"],
  ["10s", "20s", "30s"],
  ["a: off\nb: 1", "a: off\nb: [", "a: off\nb: 2"],
])("edit-config requires no format after %j was overwritten with %j", async (first, second, text) => {
  const target = await overwritten(first, second);
  expect((await inspection.configVersions(target.path))[0]).not.toHaveProperty("previousFormat");
  await inspection.change({ do: "edit-config", ...target, text });
  expect(await textAt(target.path)).toBe(text);
});

test("edit-config requires no format for plain text if only an older version has a format", async () => {
  const { path } = await overwritten('{"error":"not found"}', "10s");
  await inspection.change({ do: "edit-config", path, text: "20s", version: 2, format: "text" });
  await inspection.change({ do: "edit-config", path, text: "30s", version: 3 });
  expect(await textAt(path)).toBe("30s");
});

test("roll-back-config of a deleted configuration does not log the use of a default", async () => {
  const info = vi.spyOn(client.logger, "info");
  onTestFinished(() => info.mockRestore());
  const path = await stored("a: 1");
  await inspection.change({ do: "edit-config", path, text: "a: 2", version: 0 });
  await client.delete(path);
  await inspection.change({ do: "roll-back-config", path, version: 0 });
  expect(info).not.toHaveBeenCalled();
});

test("edit-config with dryRun writes nothing", async () => {
  const path = await stored("a: 1");
  await inspection.change({ do: "edit-config", path, text: "a: 2", version: 0, dryRun: true });
  expect(await textAt(path)).toBe("a: 1");
});

test("roll-back-config validates a version only against a format that the caller names", async () => {
  const path = await stored("a: [");
  await inspection.change({ do: "edit-config", path, text: "a: 1", version: 0 });
  const change = { do: "roll-back-config", path, version: 0 } as const;
  await expect(inspection.change({ ...change, format: "yaml" })).rejects.toMatchObject({ code: "CHANGE_REFUSED" });
  expect(await textAt(path)).toBe("a: 1");
  await inspection.change(change);
  expect(await textAt(path)).toBe("a: [");
});

test("configVersions() reports authors and a missing parser, and edit-config still writes", async () => {
  const path = await stored('a = "b"');
  await inspection.change({ do: "edit-config", path, text: 'a = "c"', version: 0 }, { author: "anna" });
  const [newest, oldest] = await inspection.configVersions(path);
  expect(newest).toMatchObject({ text: 'a = "c"', author: "anna", format: "toml", missingPackage: "smol-toml" });
  expect(oldest).not.toHaveProperty("author");
});

test("a lock below config is not listed as a configuration after a revocation request", async () => {
  await client.create("/config/lock", '__REVOKED__ 12 {"id":"anna"}', { parents: true });
  const later = await stored("a: 1");
  await using reader = new Reader(inspection);
  await eventually(() => reader.item("config", later));
  expect(reader.item("config", "/config/lock")).toBeUndefined();
});

test("edit-config with protectSpring starts no history, but continues one that another edit started", async () => {
  const [path, history] = ["/config/orders/logging/level/root", "/config/orders/logging/level/.history"];
  await client.create(path, "INFO", { parents: true });
  await inspection.change({ do: "edit-config", path, text: "WARN", version: 0, protectSpring: true });
  expect([await textAt(path), await client.exists(history)]).toEqual(["WARN", undefined]);
  await inspection.change({ do: "edit-config", path, text: "DEBUG", version: 1 });
  await inspection.change({ do: "edit-config", path, text: "ERROR", version: 2, protectSpring: true });
  expect(await client.children(`${history}/root`)).toHaveLength(3);
  await inspection.change({ do: "roll-back-config", path, version: 1 });
  expect(await textAt(path)).toBe("WARN");
});

test("edit-config starts no history among Kafka's topics, and configVersions() says so", async () => {
  const path = "/kafka/brokers/topics/config";
  for (const one of ["/kafka/brokers/seqid", path]) await client.create(one, "{}", { parents: true });
  expect(await inspection.configVersions(path)).toMatchObject([{ kafkaEntry: true }]);
  await inspection.change({ do: "edit-config", path, text: "[1]", version: 0 });
  expect([await textAt(path), await client.children("/kafka/brokers/topics")]).toEqual(["[1]", ["config"]]);
});

test("edit-config rejects new ambiguous YAML, and roll-back-config restores it", async () => {
  const path = await stored("a: off");
  await inspection.change({ do: "edit-config", path, text: "a: false", version: 0 });
  const rejected = { code: "CHANGE_REFUSED", message: expect.stringContaining("line 1; write true or false") };
  await expect(inspection.change({ do: "edit-config", path, text: "a: off", version: 1 })).rejects.toMatchObject(
    rejected,
  );
  await inspection.change({ do: "roll-back-config", path, version: 0 });
  expect(await textAt(path)).toBe("a: off");
});
