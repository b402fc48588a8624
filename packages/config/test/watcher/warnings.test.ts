import { join } from "node:path";
import { gzipSync } from "node:zlib";
import type { Client } from "@quorate/core";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import * as z from "zod";
import { eventually } from "../../../../test/support/eventually.ts";
import { testLogger } from "../../../../test/support/logger.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigTree, ConfigWatcher } from "../../src/index.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

let client: Client;
let logged: { readonly message: string }[];
let infos: string[] = [];

beforeEach(async () => {
  logged = [];
  const info = (message: string): void => void infos.push(message);
  const warn = (message: string, details?: object): void => {
    logged.push(JSON.parse(JSON.stringify({ message, ...details })));
  };
  client = await (await zookeeperForTest()).open({ logger: testLogger({ info, warn, error: warn }) });
  infos = [];
});

const tagged = "user: shop\npassword: !hunter2\n";
const tagWarning = (path: string, line = 2): object => ({
  message: `config ${path}: the value at line ${line} starts with "!", so YAML reads it as empty; quote it`,
});

test.each([
  ["in a map", tagged],
  ["in a list", "- a\n- !hunter2 # note\n\n- b\n"],
  ["in a flow list", "a: 1\nb: [!hunter2, c]"],
  ["in a flow map", "a: 1\nb: {c: !hunter2}"],
  ["with two exclamation marks", "a: 1\nb: !!hunter2"],
  ["without a name", "a: 1\nb: !"],
  ["with CRLF and a byte order mark", `\uFEFF${tagged.replaceAll("\n", "\r\n")}`],
  ["in UTF-16", Buffer.from(`\uFEFF${tagged}`, "utf16le")],
  ["in gzip", gzipSync(tagged)],
])("open() logs the line, but not the text, of a lone YAML tag %s", async (_name, data) => {
  const emitWarning = vi.spyOn(process, "emitWarning");
  onTestFinished(() => emitWarning.mockRestore());
  await client.create("/app", data);
  await using _ = await ConfigWatcher.open(client, "/app", { codec: "yaml" });
  expect(logged).toEqual([tagWarning("/app")]);
  expect(emitWarning).not.toHaveBeenCalled();
});

test.each(['a: "!b"', "a: !env TOKEN", "a: !!str", "a: !!null", 'a: !text ""', "a: !B\n  c: 1", "a: # !b"])(
  "open() logs nothing for the YAML document %j",
  async (text) => {
    await client.create("/app", text);
    await using _ = await ConfigWatcher.open(client, "/app", { codec: "yaml" });
    expect(logged).toEqual([]);
  },
);

test("a tree warns of a lone YAML tag once for each version of a znode, in every layer", async () => {
  await client.create("/base/db", tagged, { parents: true });
  await client.create("/canary/key", "!hunter2", { parents: true });
  await using tree = await ConfigTree.open(client, ["/base", "/canary"], { codec: "yaml" });
  await client.set("/base/db", `\n${tagged}`);
  await client.create("/base/size", "1");
  await eventually(() => tree.value["size"] === 1);
  expect(logged).toEqual([tagWarning("/base/db"), tagWarning("/canary/key", 1), tagWarning("/base/db", 3)]);
});

test("a tree warns of lone YAML tags in at most ten znodes", async () => {
  for (let index = 0; index < 11; index++) await client.create(`/app/key${index}`, tagged, { parents: true });
  await using _ = await ConfigTree.open(client, "/app", { codec: "yaml" });
  expect(logged).toHaveLength(10);
});

test("open() warns of a lone YAML tag that makes the value fail validation", async () => {
  await client.create("/app", tagged);
  const options = { codec: "yaml", schema: z.object({ password: z.string().min(1) }) } as const;
  await expect(ConfigWatcher.open(client, "/app", options)).rejects.toMatchObject({ code: "CONFIG_INVALID" });
  expect(logged).toEqual([tagWarning("/app")]);
});

test.each([
  ["ConfigWatcher", (options: object) => ConfigWatcher.open(client, "/app/db", options)],
  ["ConfigTree", (options: object) => ConfigTree.open(client, "/app", options)],
])("%s.open() warns of a lone YAML tag whether or not it uses its snapshot", async (_name, open) => {
  const options = { codec: "yaml", snapshotFile: join(await temporaryDirectory(), "snapshot") };
  await client.create("/app/db", tagged, { parents: true });
  await (await open(options)).close();
  logged = [];
  await (await open(options)).close();
  expect(logged.splice(0)).toContainEqual(tagWarning("/app/db"));
  await client.set("/app/db", "[");
  await using config = await open(options);
  expect(config.version.source).toBe("snapshot");
  expect(logged).toContainEqual(tagWarning("/app/db"));
});

test.each([
  ['{"size": "hunter2"}', "is invalid: size: "],
  ["hunter2", "is not valid JSON (line 1, column 1)"],
])("a logger that writes JSON receives the first issue of the change %s in the message", async (text, problem) => {
  await client.create("/app", '{"size": 1}');
  await using config = await ConfigWatcher.open(client, "/app", { schema: z.object({ size: z.number() }) });
  await client.set("/app", text);
  await eventually(() => config.invalid !== undefined);
  const message = expect.stringContaining(`config /app: ignoring an invalid change: the value ${problem}`);
  expect(logged).toMatchObject([{ message, mzxid: String(config.invalid?.mzxid) }]);
  expect(JSON.stringify(logged)).not.toContain("hunter2");
});

const readers = [
  ["ConfigWatcher", (options?: object) => ConfigWatcher.open(client, "/app", { default: { size: 1 }, ...options })],
  ["ConfigTree", (options?: object) => ConfigTree.open(client, "/app", { default: { size: 1 }, ...options })],
] as const;
const defaultLine = (paths = "/app"): string => `config ${paths}: no value is stored; using the default`;

describe.each(readers)("%s", (_name, open) => {
  test.each(["changed", "error", "toString"])(
    "on() warns of the unknown event %j, and of no known one",
    async (type) => {
      await using config = await open();
      const known = ["change", "invalid", "missing", "unreadable", "snapshotError", "failed"];
      for (const name of [...known, type]) (config as ConfigWatcher).on(name as never, () => {});
      const message = `config /app: the event "${type}" is never emitted; use one of ${known.join(", ")}`;
      expect(logged).toEqual([{ message }]);
    },
  );

  test.each([
    ["missing", undefined, [defaultLine()]],
    ["without data", null, [defaultLine()]],
    ["empty", "", [defaultLine()]],
    ["equal to the default", '{"size": 1}', []],
  ])(
    "open() logs the use of the default only if no value is stored: a znode that is %s",
    async (_state, data, lines) => {
      if (data !== undefined) await client.create("/app", data);
      await using _ = await open();
      expect([infos, logged]).toEqual([lines, []]);
    },
  );

  test("a return to the default after open() logs no second info line", async () => {
    await using config = await open();
    await client.create("/app", '{"size": 2}');
    await eventually(() => config.version.mzxid > 0n);
    await client.delete("/app");
    await eventually(() => config.version.mzxid === 0n);
    expect(infos).toEqual([defaultLine()]);
  });

  test("open() logs no info line if it uses a snapshot of the default", async () => {
    const options = { snapshotFile: join(await temporaryDirectory(), "snapshot") };
    await (await open(options)).close();
    infos = [];
    await client.create("/app", "[");
    await using config = await open(options);
    expect([config.version.stale, infos]).toEqual([true, []]);
  });

  test("open() logs no info line if it rejects the default", async () => {
    await expect(open({ schema: z.object({ size: z.string() }) })).rejects.toThrow("invalid");
    expect(infos).toEqual([]);
  });
});

test.each([
  ["names all roots if no layer has a key", "/base", {}, [defaultLine("/base, /canary")]],
  ["logs nothing if a layer has a key with an empty string", "/canary/name", {}, []],
  ["logs nothing for an empty root without a default", "/base", undefined, []],
])("ConfigTree.open() %s", async (_name, path, fallback, lines) => {
  await client.create(path, "", { parents: true });
  await using _ = await ConfigTree.open(client, ["/base", "/canary"], { codec: "text", default: fallback });
  expect(infos).toEqual(lines);
});
