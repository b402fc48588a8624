import { type Client, type ConnectOptions, connect, creatorAcl, openAcl, readAcl } from "@quorate/core";
import { type SimulatedEnsemble, simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import * as z from "zod";
import { testLogger } from "../../../../test/support/logger.ts";
import { setHardQuota } from "../../../../test/support/servers/hard-quota.ts";
import { ConfigTree, ConfigWatcher, type WatcherOptions } from "../../src/index.ts";

const path = "/config/app";
const directory = "/config/.history/app@instances";
const schema = z.object({ size: z.number(), db: z.object({ password: z.string().max(8) }).optional() });
const owner = { scheme: "digest", username: "owner", password: "test" } as const;
/** Everything but ADMIN for all clients, so the server hides the owner's digest from them. */
const sharedAcl = [{ perms: 15, id: { scheme: "world", id: "anyone" } }, ...creatorAcl];

interface Scene {
  readonly world: World;
  readonly ensemble: SimulatedEnsemble;
  readonly admin: Client;
  readonly warnings: readonly string[];
  readonly connect: (options?: ConnectOptions) => Promise<Client>;
  /** Opens a watcher that reports as `a`, and waits for its first report. */
  readonly open: (options?: WatcherOptions & { default?: { size: number } }, client?: Client) => Promise<ConfigWatcher>;
  /** Writes the znode, and waits for the reports. */
  readonly store: (text: string) => Promise<void>;
  /** The data of the reports on the server. */
  readonly reports: () => Promise<string[]>;
}

/** Runs a test in virtual time, with the configuration `{ size: 1 }`. */
function withConfig(callback: (scene: Scene) => Promise<void>): Promise<void> {
  return simulate({ seed: 1 }, async (world) => {
    const ensemble = world.ensemble({ members: 1, enforceQuota: true });
    const warnings: string[] = [];
    const warn = (message: string): void => void (message.includes("report") && warnings.push(message));
    const logger = testLogger({ error: (message: string) => void warnings.push(message), warn });
    const connectTo = (options?: ConnectOptions) => connect(ensemble.connectString, { logger, ...options });
    const admin = await connectTo({ auth: owner });
    await admin.create(path, '{"size":1}', { parents: true });
    await callback({
      world,
      ensemble,
      admin,
      warnings,
      connect: connectTo,
      async open(options, client) {
        const all = { schema, report: { id: "a" }, ...options };
        const config = await ConfigWatcher.open(client ?? (await connectTo()), path, all);
        await world.run("2s");
        return config as ConfigWatcher;
      },
      async store(text) {
        await admin.set(path, text);
        await world.run("2s");
      },
      async reports() {
        const names = (await admin.exists(directory)) === undefined ? [] : await admin.children(directory);
        const znodes = await Promise.all(names.map((name) => admin.get(`${directory}/${name}`)));
        return znodes.map(({ data }) => Buffer.from(data ?? []).toString());
      },
    });
  });
}

describe("instances()", () => {
  test("lists a watcher as applied, as rejected with the keys, and as applied after a repair", () =>
    withConfig(async ({ open, store }) => {
      const config = await open();
      const first = { id: "a", version: 0, mzxid: config.version.mzxid, source: "server" };
      expect(await config.instances()).toEqual([{ ...first, state: "applied", issues: [] }]);
      await store('{"size":"big","db":{"password":"hunter2hunter2"}}');
      const issues = ["size", "db.password"];
      expect(await config.instances()).toEqual([{ ...first, state: "rejected", reason: "schema", issues }]);
      await store('{"size":2}');
      expect(await config.instances()).toMatchObject([{ version: 2, state: "applied", issues: [] }]);
    }));

  test("lists a watcher as behind until its schema has finished", () =>
    withConfig(async ({ open, store, world }) => {
      const slow = schema.refine(
        async ({ size }) => size === 1 || (await new Promise((resolve) => setTimeout(resolve, 5_000)), true),
      );
      const config = await open({ schema: slow } as WatcherOptions);
      await store('{"size":2}');
      expect(await config.instances()).toMatchObject([{ version: 0, state: "behind" }]);
      await world.run("5s");
      expect(await config.instances()).toMatchObject([{ version: 1, state: "applied" }]);
    }));

  test("lists a deleted znode as rejected, or as applied by a watcher with a default", () =>
    withConfig(async ({ open, admin, world }) => {
      const config = await open();
      await open({ report: { id: "b" }, default: { size: 0 } });
      await admin.delete(path);
      await world.run("3s");
      expect(await config.instances()).toMatchObject([
        { id: "a", state: "rejected", reason: "missing", version: 0 },
        { id: "b", state: "applied", source: "default", version: -1 },
      ]);
    }));

  test("skips malformed and huge reports", () =>
    withConfig(async ({ open, admin, reports }) => {
      const config = await open();
      const valid = JSON.parse((await reports())[0] ?? "") as object;
      const changes = [
        { format: 2 },
        { id: "x".repeat(101) },
        { id: 5 },
        { version: "1" },
        { mzxid: "1e3" },
        { mzxid: 7 },
        { source: {} },
        { rejected: null },
        { rejected: { reason: "schema", keys: "size" } },
        { rejected: { reason: {}, keys: [] } },
        { rejected: { reason: "schema", keys: [["size"]] } },
        { padding: "x".repeat(500_000) },
      ];
      const texts = [null, "", "null", "[]", "{", "[".repeat(4_000)];
      for (const data of [...texts, ...changes.map((change) => JSON.stringify({ ...valid, ...change }))])
        await admin.create(`${directory}/bad-`, data, { mode: "persistent-sequential" });
      expect((await config.instances()).map(({ id }) => id)).toEqual(["a"]);
    }));

  test("lists a report without read permission as behind", () =>
    withConfig(async ({ open, admin }) => {
      const config = await open();
      await admin.create(`${directory}/private`, "{}", { acl: creatorAcl });
      expect(await config.instances()).toMatchObject([
        { id: "a", state: "applied" },
        { id: "private", state: "behind", source: "unknown" },
      ]);
    }));
});

describe("a report", () => {
  test("has no value and no message, and stays within the readers' limits", () =>
    withConfig(async ({ open, store, reports }) => {
      const quoting = z.record(z.string(), z.number({ error: (issue) => `bad ${String(issue.input)}` }));
      const config = await open({ schema: quoting, report: { id: "\u0001".repeat(100) } } as WatcherOptions);
      const keys = Array.from({ length: 50 }, (_, index) => `${index}${"\u0001".repeat(500)}`);
      await store(JSON.stringify(Object.fromEntries(keys.map((key) => [key, "hunter2"]))));
      expect((await reports()).join()).not.toMatch(/hunter2|bad/);
      const issues = keys.slice(0, 5).map((key) => key.slice(0, 100));
      expect(await config.instances()).toMatchObject([{ state: "rejected", issues }]);
    }));

  test("is written about once a second in a burst of changes, and ends with the last one", () =>
    withConfig(async ({ open, admin, world }) => {
      const config = await open();
      for (let size = 1; size <= 200; size++, await world.run("10ms")) await admin.set(path, JSON.stringify({ size }));
      await world.run("2s");
      const [name] = await admin.children(directory);
      expect((await admin.exists(`${directory}/${name}`))?.version).toBeLessThanOrEqual(4);
      expect(await config.instances()).toMatchObject([{ version: 200, state: "applied" }]);
    }));

  test("returns after its session has expired, and after it was deleted", () =>
    withConfig(async ({ open, connect: connectTo, ensemble, admin, world, reports }) => {
      await open({}, await connectTo({ sessionTimeoutMs: 4_000 }));
      const before = await admin.children(directory);
      ensemble.stop(1);
      await world.run("5s");
      ensemble.start(1);
      await world.run("20s");
      const after = await admin.children(directory);
      expect(after).toHaveLength(1);
      expect(after).not.toEqual(before);
      await admin.delete("/config/.history", { recursive: true });
      await world.run("35s");
      expect(await reports()).toHaveLength(1);
    }));

  test.for([0, 1, 2, 3, 4, 5, 6, 8, 10, 2_000])("leaves nothing behind if the watcher closes after %i ms", (ms) =>
    withConfig(async ({ connect: connectTo, admin, world, warnings }) => {
      const config = await ConfigWatcher.open(await connectTo(), path, { report: true });
      await world.run(ms);
      await config.close();
      await world.run("200s");
      expect([await admin.children("/config"), warnings]).toEqual([["app"], []]);
    }),
  );

  test.for([0, 1, 2, 3, 4, 5, 6, 8, 10, 2_000])("leaves nothing behind if the client closes after %i ms", (ms) =>
    withConfig(async ({ connect: connectTo, admin, world, warnings }) => {
      const client = await connectTo();
      await ConfigWatcher.open(client, path, { report: true });
      await world.run(ms);
      await client.close();
      await world.run("200s");
      expect([await admin.children("/config"), warnings]).toEqual([["app"], []]);
    }),
  );

  test("does not bring back a parent after a recursive delete", () =>
    withConfig(async ({ open, admin, world }) => {
      for (let count = 0; count < 5; count++) await open({ default: { size: 0 } });
      await admin.delete("/config", { recursive: true });
      for (let second = 0; second < 70; second++, await world.run("1s"))
        expect(await admin.exists("/config")).toBeUndefined();
    }));

  test("changes neither a tree above the znode nor the history", () =>
    withConfig(async ({ open, admin, world }) => {
      const tree = await ConfigTree.open(admin, "/config", { codec: "json" });
      const changes: unknown[] = [];
      tree.on("change", ({ value }) => changes.push(value));
      const config = await open({ history: 2 });
      await config.set({ size: 2 });
      await world.run("2s");
      await config.close();
      await world.run("200s");
      expect(changes).toEqual([{ app: { size: 2 } }]);
      expect((await config.history()).map(({ value }) => value)).toEqual([{ size: 2 }, { size: 1 }]);
      expect(await admin.children("/config/.history")).toEqual(["app"]);
    }));

  test("is readable in a prepared directory whose ACL the watcher cannot copy", () =>
    withConfig(async ({ open, connect: connectTo, admin }) => {
      await admin.create(directory, null, { parents: true, acl: sharedAcl });
      const auth = { scheme: "digest", username: "app", password: "test" } as const;
      await open({}, await connectTo({ auth, acl: creatorAcl }));
      const operator = await ConfigWatcher.open(admin, path);
      expect(await operator.instances()).toMatchObject([{ id: "a", state: "applied" }]);
    }));

  test("does not give its directories the application's private ACL", () =>
    withConfig(async ({ open, connect: connectTo, admin }) => {
      const auth = { scheme: "digest", username: "app", password: "test" } as const;
      await open({ acl: creatorAcl }, await connectTo({ auth, acl: creatorAcl }));
      for (const at of ["/config/.history", directory]) expect((await admin.getAcl(at)).acl).toEqual(openAcl);
    }));
});

describe("a watcher that cannot report", () => {
  const privateAcl = [...readAcl, ...creatorAcl];

  test.for<[string, (admin: Client) => Promise<unknown>]>([
    ["without permission", (admin) => admin.setAcl("/config", readAcl)],
    ["below an ACL that it cannot copy", (admin) => admin.setAcl("/config", privateAcl)],
    ["in a .history whose ACL it cannot copy", (admin) => admin.create("/config/.history", null, { acl: sharedAcl })],
    ["over a quota", (admin) => setHardQuota(admin, "/config", { count: 2 })],
  ])("%s gets every change, warns once, and leaves nothing behind", ([, restrict]) =>
    withConfig(async ({ open, store, admin, world, warnings }) => {
      await restrict(admin);
      const config = await open();
      for (const size of [2, 3]) {
        await store(JSON.stringify({ size }));
        expect(config.value).toEqual({ size });
        await world.run("40s");
      }
      await config.close();
      await world.run("200s");
      expect(warnings).toEqual([expect.stringContaining(`config ${path}: failed to report to ${directory}: `)]);
      expect((await admin.children("/config")).filter((name) => name !== ".history")).toEqual(["app"]);
      expect(await admin.exists(directory)).toBeUndefined();
    }),
  );

  test("closes immediately in an outage", () =>
    withConfig(async ({ open, ensemble, world }) => {
      const config = await open();
      ensemble.kill(1);
      await world.run("100ms");
      const startedAt = world.now;
      await config.close();
      expect(world.now).toBe(startedAt);
    }));
});

test.for([{ id: "" }, { id: "x".repeat(101) }, { id: 5 }, { name: "a" }, "a"])(
  "open() rejects the report option %j",
  (report) =>
    withConfig(async ({ admin }) => {
      const opening = ConfigWatcher.open(admin, path, { report } as WatcherOptions);
      await expect(opening).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
    }),
);
