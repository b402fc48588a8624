import { type Client, connect, wireDriver } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { type } from "arktype";
import * as v from "valibot";
import { beforeEach, describe, expect, expectTypeOf, onTestFinished, test, vi } from "vitest";
import * as z from "zod";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf, loggedText } from "../../../../test/support/failures.ts";
import { testLogger } from "../../../../test/support/logger.ts";
import { type ZooKeeperFixture, zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigWatcher, type InvalidConfig } from "../../src/index.ts";

const schema = z.object({ port: z.number(), tags: z.array(z.string()).default([]) });
const path = "/config/app";
/** Each poll advances fake timers by its interval. */
const frozen = { interval: 0 };

let zookeeper: ZooKeeperFixture;
let server: EmbeddedServer;
let client: Client;
let other: Client;

beforeEach(async () => {
  zookeeper = await zookeeperForTest();
  server = zookeeper.server;
  client = await zookeeper.open();
  other = await zookeeper.open();
});

function stored(): Promise<unknown> {
  return other.get(path).then(({ data }) => JSON.parse(Buffer.from(data ?? []).toString()) as unknown);
}

function throwError(): never {
  throw new Error("from a callback");
}

describe("ConfigWatcher.open()", () => {
  test("returns the validated value and its origin", async () => {
    const { stat } = await other.create(path, '{"port": 1}', { parents: true });
    await using config = await ConfigWatcher.open(client, path, { schema });
    expect(config.value).toEqual({ port: 1, tags: [] });
    expect(config.version).toEqual({
      value: { port: 1, tags: [] },
      source: "server",
      mzxid: stat.mzxid,
      version: 0,
      time: new Date(Number(stat.mtime)),
      author: undefined,
      stale: false,
      ageMs: 0,
    });
    expect([config.stale, config.ageMs, config.missing, config.invalid, config.path]).toEqual([
      false,
      0,
      false,
      undefined,
      path,
    ]);
  });

  test("uses the default while the znode is missing or empty", async () => {
    await using config = await ConfigWatcher.open(client, path, { schema, default: { port: 9 } });
    expect(config.version).toMatchObject({ value: { port: 9, tags: [] }, source: "default", version: -1, mzxid: 0n });
    expect(config.missing).toBe(true);
    await other.create(path, null, { parents: true });
    await other.set(path, '{"port": 1}');
    await eventually(() => config.value.port === 1);
    expect([config.version.source, config.missing]).toEqual(["server", false]);
    await other.set(path, "");
    await eventually(() => config.value.port === 9);
    await other.set(path, '{"port": 2}');
    await eventually(() => config.value.port === 2);
    await other.delete(path);
    await eventually(() => config.value.port === 9 && config.missing);
  });

  test("waits until the znode exists and has data", async () => {
    const opening = ConfigWatcher.open(client, path, { schema });
    let isOpen = false;
    void opening.then(() => {
      isOpen = true;
    });
    await other.create(path, null, { parents: true });
    await client.sync("/");
    await client.exists("/");
    expect(isOpen).toBe(false);
    await other.set(path, '{"port": 5}');
    await using config = await opening;
    expect(config.value.port).toBe(5);
  });

  test.each([
    ["timeoutMs", "TIMEOUT"],
    ["signal", "ABORTED"],
    ["client", "CLOSED"],
  ])("stops waiting and removes its watch when ended by: %s", async (how, code) => {
    const controller = new AbortController();
    const own = await zookeeper.open();
    // Freeze time until the watch is set.
    if (how === "timeoutMs") vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    const opening = failureOf(
      ConfigWatcher.open(own, path, { signal: controller.signal, ...(how === "timeoutMs" && { timeoutMs: 30 }) }),
    );
    await expect.poll(() => server.stats.watches, frozen).toBe(1);
    if (how === "timeoutMs") vi.advanceTimersByTime(30);
    if (how === "signal") controller.abort(new Error("enough"));
    if (how === "client") await own.close();
    expect((await opening).code).toBe(code);
    await expect.poll(() => server.stats.watches).toBe(0);
    await own.close();
  });

  test.each([
    ["the znode does not exist", undefined],
    ["the znode is empty", ""],
  ])("logs why it is waiting, and gives that reason when it times out: %s", async (reason, data) => {
    const warnings: string[] = [];
    const warn = (message: string): void => void warnings.push(message);
    const own = await zookeeper.open({ logger: testLogger({ warn }) });
    if (data !== undefined) await other.create(path, data, { parents: true });
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    const opening = failureOf(ConfigWatcher.open(own, path, { timeoutMs: 30 }));
    // A slow server may cause other warnings.
    const ofConfig = (): string[] => warnings.filter((message) => message.startsWith("config "));
    await expect
      .poll(ofConfig, frozen)
      .toEqual([`config ${path}: ${reason}; waiting for a value, because there is no default`]);
    vi.advanceTimersByTime(30);
    expect(await opening).toMatchObject({ code: "TIMEOUT", message: expect.stringMatching(`: ${reason}$`), path });
  });

  test("rejects with the issues if the stored value is invalid, and removes its watch", async () => {
    const { stat } = await other.create(path, '{"port": "hunter2"}', { parents: true });
    const error = await failureOf(ConfigWatcher.open(client, path, { schema, default: { port: 1 } }));
    expect(error).toMatchObject({ code: "CONFIG_INVALID", reason: "schema", version: 0, mzxid: stat.mzxid, path });
    expect(error).toMatchObject({ issues: [{ path: ["port"] }] });
    expect(loggedText(error)).not.toContain("hunter2");
    await eventually(() => server.stats.watches === 0);
  });

  test("rejects with NO_AUTH without read permission", async () => {
    await other.addAuth({ scheme: "digest", username: "owner", password: "secret" });
    await other.create(path, "{}", { parents: true, acl: [{ perms: 31, id: { scheme: "auth", id: "" } }] });
    await expect(ConfigWatcher.open(client, path)).rejects.toMatchObject({ code: "NO_AUTH" });
  });

  test.each([
    ["no-slash", {}, "INVALID_ARGUMENT"],
    [path, { codec: "xml" }, "INVALID_ARGUMENT"],
    [path, { schema: {} }, "INVALID_ARGUMENT"],
    [path, { snapshotFile: "" }, "INVALID_ARGUMENT"],
    [path, { snapshotAfterMs: -1 }, "INVALID_ARGUMENT"],
    [path, { history: 0 }, "INVALID_ARGUMENT"],
    [path, { history: { keep: 2.5 } }, "INVALID_ARGUMENT"],
    ["/", { history: 5 }, "INVALID_ARGUMENT"],
    [path, { timeoutMs: -1 }, "INVALID_ARGUMENT"],
    [path, { schema, default: { port: "x" } }, "CONFIG_INVALID"],
  ])("rejects the path %s with the options %o", async (where, options, code) => {
    await expect(ConfigWatcher.open(client, where, options as never)).rejects.toMatchObject({ code });
    expect(server.stats.watches).toBe(0);
  });

  test("infers the value's type from the schema or the codec", async () => {
    await other.create(path, '{"port": 1}', { parents: true });
    await using byZod = await ConfigWatcher.open(client, path, { schema, default: { port: 1 } });
    expectTypeOf(byZod.value).toEqualTypeOf<{ port: number; tags: string[] }>();
    expectTypeOf(byZod.set).parameter(0).toEqualTypeOf<{ port: number; tags?: string[] | undefined }>();
    await using byValibot = await ConfigWatcher.open(client, path, { schema: v.object({ port: v.number() }) });
    expectTypeOf(byValibot.value).toEqualTypeOf<{ port: number }>();
    await using byArktype = await ConfigWatcher.open(client, path, { schema: type({ port: "number" }) });
    expectTypeOf(byArktype.value).toEqualTypeOf<{ port: number }>();
    await using plain = await ConfigWatcher.open(client, path);
    expectTypeOf(plain.value).toEqualTypeOf<unknown>();
    await using text = await ConfigWatcher.open(client, path, { codec: "text", default: "x" });
    expectTypeOf(text.value).toEqualTypeOf<string>();
    await using withoutSchema = await ConfigWatcher.open(client, path, { codec: "text", schema: undefined });
    expectTypeOf(withoutSchema.value).toEqualTypeOf<string>();
    await using anyCodec = await ConfigWatcher.open(client, path, { codec: JSON.parse('"text"'), schema: z.string() });
    expectTypeOf(anyCodec.value).toEqualTypeOf<string>();
    // An interface cannot extend a union.
    interface Extended extends NonNullable<Parameters<typeof ConfigWatcher.open>[2]> {}
    expectTypeOf<Extended>().toHaveProperty("history");
    await using bytes = await ConfigWatcher.open(client, path, { codec: "bytes" });
    expectTypeOf(bytes.value).toEqualTypeOf<Uint8Array>();
    const codec = { decode: () => 5, encode: (value: number) => String(value) };
    await using own = await ConfigWatcher.open(client, path, { codec });
    expectTypeOf(own.value).toEqualTypeOf<number>();
    for await (const version of byZod.watch()) {
      expectTypeOf(version.value.tags).toEqualTypeOf<string[]>();
      break;
    }
    expect([byValibot.value, byArktype.value, plain.value, text.value, own.value]).toEqual([
      { port: 1 },
      { port: 1 },
      { port: 1 },
      '{"port": 1}',
      5,
    ]);
  });
});

describe("an open ConfigWatcher", () => {
  test("watch() yields the current and later versions, and ends on abort or when the watcher or client closes", async () => {
    await other.create(path, '{"port": 0}', { parents: true });
    const config = await ConfigWatcher.open(client, path, { schema });
    const seen: number[] = [];
    const read = async (signal?: AbortSignal): Promise<void> => {
      for await (const { value } of config.watch({ signal })) seen.push(value.port);
    };
    const controller = new AbortController();
    const readings = [read(controller.signal), read()];
    await eventually(() => seen.length === 2);
    await other.set(path, '{"port": 1}');
    await eventually(() => seen.length === 4);
    controller.abort();
    await readings[0];
    await config.close();
    await readings[1];
    expect(seen).toEqual([0, 0, 1, 1]);
    await config.close();
    expect([config.value.port, config.stale]).toEqual([1, true]);
    await eventually(() => server.stats.watches === 0);

    const second = await ConfigWatcher.open(client, path, { schema });
    const third = (async () => {
      for await (const _ of second.watch()) await client.close();
    })();
    await third;
    expect(second.stale).toBe(true);
    await second.close();
  });

  test("watch() skips intermediate versions for a slow consumer", async () => {
    await other.create(path, '{"port": 0}', { parents: true });
    await using config = await ConfigWatcher.open(client, path, { schema });
    const versions = config.watch();
    expect((await versions.next()).value?.value.port).toBe(0);
    for (let port = 1; port <= 20; port++) await other.set(path, JSON.stringify({ port }));
    await eventually(() => config.value.port === 20);
    expect((await versions.next()).value?.value.port).toBe(20);
    await versions.return?.();
  });

  test("reports an invalid change without publishing it, and publishes the next valid one", async () => {
    await other.create(path, '{"port": 1}', { parents: true });
    await using config = await ConfigWatcher.open(client, path, { schema });
    const invalid: InvalidConfig[] = [];
    const changes: number[] = [];
    const off = config.on("invalid", (event) => invalid.push(event));
    config.on("change", ({ value }) => changes.push(value.port));
    const { mzxid } = await other.set(path, '{"port": "hunter2"}');
    await eventually(() => invalid.length === 1);
    expect(invalid[0]).toMatchObject({ reason: "schema", version: 1, mzxid, issues: [{ path: ["port"] }] });
    expect(config.invalid).toBe(invalid[0]);
    expect([config.value.port, config.version.version, config.stale]).toEqual([1, 0, false]);
    await other.set(path, "{hunter2");
    await eventually(() => invalid.length === 2);
    expect(invalid[1]).toMatchObject({ reason: "undecodable", version: 2 });
    expect(loggedText(invalid)).not.toContain("hunter2");
    await other.set(path, '{"port": 2}');
    await eventually(() => config.value.port === 2);
    expect([config.invalid, changes]).toEqual([undefined, [2]]);
    off();
    await other.set(path, "!");
    await eventually(() => config.invalid !== undefined);
    expect(invalid).toHaveLength(2);
  });

  test("never logs the znode's data", async () => {
    const lines: string[] = [];
    const log = (message: string, details?: object): void => void lines.push(`${message} ${loggedText(details)}`);
    const own = await zookeeper.open({ logger: { debug: log, info: log, warn: log, error: log } });
    await other.create(path, '{"port": 1}', { parents: true });
    await using config = await ConfigWatcher.open(own, path, { schema: v.object({ port: v.number() }) });
    await other.set(path, '{"port": "hunter2"}');
    await eventually(() => config.invalid !== undefined);
    expect(lines.join("\n")).toContain("invalid");
    expect(lines.join("\n")).not.toContain("hunter2");
  });

  test("keeps the last valid value without a default until a deleted znode is recreated", async () => {
    await other.create(path, '{"port": 1}', { parents: true });
    await using config = await ConfigWatcher.open(client, path, { schema });
    let isMissing = 0;
    config.on("missing", () => isMissing++);
    await other.delete(path);
    await eventually(() => config.missing);
    expect([config.value.port, isMissing]).toEqual([1, 1]);
    await other.create(path, '{"port": 1}');
    await eventually(() => !config.missing);
    expect(config.version.mzxid).toBeGreaterThan(0n);
  });

  test("publishes a new version if the znode is recreated with the same version number", async () => {
    await other.create(path, '{"port": 1}', { parents: true });
    await using config = await ConfigWatcher.open(client, path, { schema });
    const before = config.version;
    await other.transaction().delete(path).create(path, '{"port": 2}').commit();
    await eventually(() => config.value.port === 2);
    expect(config.version.version).toBe(before.version);
    expect(config.version.mzxid).toBeGreaterThan(before.mzxid);
  });

  test("freezes the value, but not objects that the schema reuses", async () => {
    const defaults = { limits: { max: 1 } };
    const shared = z.object({ a: z.object({ b: z.number() }) }).transform(({ a }) => ({ a, defaults }));
    await other.create(path, '{"a": {"b": 1}}', { parents: true });
    await using config = await ConfigWatcher.open(client, path, { schema: shared });
    expect(() => {
      (config.value.a as { b: number }).b = 2;
    }).toThrow(TypeError);
    expect(Object.isFrozen(config.version)).toBe(true);
    expect(Object.isFrozen(defaults.limits)).toBe(false);
    expect(config.value.defaults).not.toBe(defaults);
  });

  test("returns a new copy of a bytes value on each read", async () => {
    await other.create(path, Uint8Array.of(1, 2), { parents: true });
    await using config = await ConfigWatcher.open(client, path, { codec: "bytes" });
    config.value[0] = 9;
    expect(config.value).toEqual(Uint8Array.of(1, 2));
  });

  test.each([
    ["throws", (): void => throwError()],
    ["rejects", async (): Promise<void> => throwError()],
  ])("logs a listener that %s, and still calls the other listeners", async (_, listener) => {
    const errors: unknown[] = [];
    const error = (message: string, details?: object): void => void errors.push({ message, ...details });
    const own = await zookeeper.open({ logger: testLogger({ error }) });
    await other.create(path, '{"port": 1}', { parents: true });
    await using config = await ConfigWatcher.open(own, path, { schema });
    config.on("change", listener);
    const received: number[] = [];
    config.on("change", ({ value }) => received.push(value.port));
    for (const port of [2, 3]) {
      await other.set(path, JSON.stringify({ port }));
      await eventually(() => received.at(-1) === port);
    }
    const failed = { message: 'a listener of "change" failed: from a callback', error: new Error("from a callback") };
    await eventually(() => errors.length === 2);
    expect(errors).toEqual([failed, failed]);
  });

  test("waits for an asynchronous schema, and then validates only the latest change", async () => {
    const validated: number[] = [];
    let release: () => void = () => {};
    const validate = async (value: unknown): Promise<StandardSchemaV1.Result<{ port: number }>> => {
      const { port } = value as { port: number };
      validated.push(port);
      if (port > 0) await new Promise<void>((resolve) => (release = resolve));
      return port === 13 ? { issues: [{ message: "unlucky" }] } : { value: { port } };
    };
    const slow: StandardSchemaV1<unknown, { port: number }> = { "~standard": { version: 1, vendor: "test", validate } };
    await other.create(path, '{"port": 0}', { parents: true });
    await using config = await ConfigWatcher.open(client, path, { schema: slow });
    await other.set(path, '{"port": 1}');
    await eventually(() => validated.length === 2);
    for (let port = 2; port <= 13; port++) await other.set(path, JSON.stringify({ port }));
    await client.exists(path);
    await new Promise((resolve) => setImmediate(resolve));
    release();
    await eventually(() => validated.at(-1) === 13);
    expect(config.value.port).toBe(1);
    release();
    await eventually(() => config.invalid !== undefined);
    expect([config.value.port, validated]).toEqual([1, [0, 1, 13]]);
  });
});

test("ConfigWatcher reads and writes under a chroot", async () => {
  await other.create(path, '{"port": 1}', { parents: true });
  const driver = wireDriver({ transport: server.transport });
  await using rooted = await connect(`${server.connectString}${path}`, { driver });
  await using config = await ConfigWatcher.open(rooted, "/", { schema });
  await config.set({ port: 3 });
  expect(await stored()).toEqual({ port: 3 });
});
