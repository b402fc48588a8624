import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import * as z from "zod";
import { ConfigTree, ConfigWatcher } from "../../src/index.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { type Fixture, readers, revokeRead, sessionTimeoutMs, slowSchema, withConfig } from "./fixture.ts";

let snapshotFile: string;

beforeEach(async () => {
  snapshotFile = join(await temporaryDirectory(), "snapshot");
});

async function readSnapshot(): Promise<{ readonly format: string; readonly savedAtMs: number }> {
  return JSON.parse(await readFile(snapshotFile, "utf8")).body;
}

/** An age counts from the server's last response, which is less than a session timeout before the event. */
function expectAge(ageMs: number, sinceEventMs: number): void {
  expect(ageMs).toBeGreaterThan(sinceEventMs - 100);
  expect(ageMs).toBeLessThan(sinceEventMs + sessionTimeoutMs);
}

describe.each(readers)("%s", (_name, open) => {
  test.each<[string, (fixture: Fixture, config: { close(): Promise<void> }) => unknown]>([
    ["the server stops", ({ ensemble }) => ensemble.stop(1)],
    ["it loses read permission", ({ client }) => revokeRead(client)],
    ["it is closed", (_, config) => config.close()],
    ["its client is closed", ({ client }) => client.close()],
  ])("is stale after %s, and ageMs counts from then", (_event, cause) =>
    withConfig(async (fixture) => {
      const { client, world } = fixture;
      await using config = await open(client);
      await world.run(20_000);
      expect([config.stale, config.ageMs]).toEqual([false, 0]);
      await cause(fixture, config);
      await world.run(10_000);
      expect([config.stale, config.value]).toEqual([true, { size: 1 }]);
      expectAge(config.ageMs, 10_000);
      await config.close();
      expectAge(config.ageMs, 10_000);
    }),
  );

  test("is stale while a validation is overdue, and ageMs counts from the change", () =>
    withConfig(async ({ client, world }) => {
      await using config = await open(client, { schema: slowSchema((size) => (size === 2 ? 60_000 : 0)) });
      await client.set("/app", '{"size":2}');
      await world.run(10_000);
      expect(config.stale).toBe(false);
      await world.run(30_000);
      expect([config.stale, config.value]).toEqual([true, { size: 1 }]);
      expectAge(config.ageMs, 40_000);
      await world.run(30_000);
      expect([config.stale, config.value]).toEqual([false, { size: 2 }]);
    }));

  test("close() renews the snapshot's date if the value is current", () =>
    withConfig(async ({ client, world }) => {
      const config = await open(client, { snapshotFile });
      await world.run(21_000);
      const closedAtMs = Date.now();
      await config.close();
      expect(await readSnapshot()).toMatchObject({ format: "quorate-config-snapshot/1", savedAtMs: closedAtMs });
    }));

  test("close() in an outage leaves the snapshot dated at the start of the outage", () =>
    withConfig(async ({ client, ensemble, world }) => {
      const config = await open(client, { snapshotFile });
      await world.run(20_000);
      ensemble.stop(1);
      await world.run(10_000);
      const { savedAtMs } = await readSnapshot();
      expectAge(Date.now() - savedAtMs, 10_000);
      await config.close();
      expect(await readSnapshot()).toMatchObject({ savedAtMs });
    }));

  test("close() does not renew the snapshot's date without read permission", () =>
    withConfig(async ({ client, world }) => {
      const config = await open(client, { snapshotFile });
      await revokeRead(client);
      await world.run(10_000);
      await config.close();
      expectAge(Date.now() - (await readSnapshot()).savedAtMs, 10_000);
    }));

  test("open() returns the last valid value from the snapshot after an invalid change", () =>
    withConfig(async ({ client, world }) => {
      const earlier = await open(client, { snapshotFile });
      await client.set("/app", "{");
      await world.run(1_000);
      expect(earlier.invalid).toBeDefined();
      await earlier.close();
      await using config = await open(client, { snapshotFile });
      expect([config.value, config.snapshotError]).toEqual([{ size: 1 }, undefined]);
    }));

  test("open() in an outage returns the snapshot after snapshotAfterMs, with its age", () =>
    withConfig(async ({ client, ensemble, warnings, world }) => {
      await (await open(client, { snapshotFile })).close();
      ensemble.stop(1);
      await world.run(10_000);
      await using config = await open(client, { snapshotFile, snapshotAfterMs: 500, timeoutMs: 5_000 });
      expect([config.version.ageMs, config.ageMs]).toEqual([expect.closeTo(10_000, -2), expect.closeTo(10_500, -2)]);
      expect(config).toMatchObject({ stale: true, missing: false, unreadable: [], value: { size: 1 } });
      expect(warnings).toEqual([expect.stringContaining("snapshot")]);
    }));
});

test("ConfigTree stays stale and keeps its age after an outage until its slowest layer has been read again", () =>
  withConfig(async ({ client, ensemble, world }) => {
    await client.create("/deep/a/b/c/d/key", "1", { parents: true });
    await using config = await ConfigTree.open(client, ["/app", "/deep"]);
    ensemble.stop(1);
    await world.run(2_000);
    ensemble.delete("/deep/a/b/c/d/key");
    ensemble.start(1);
    for (; config.stale; await world.run(1)) expect(config.ageMs).toBeGreaterThanOrEqual(2_000);
    expect(config.value).not.toHaveProperty("a.b.c.d.key");
  }));

test("ConfigWatcher is not stale while it uses the default for a missing znode", () =>
  withConfig(async ({ client }) => {
    await using config = await ConfigWatcher.open(client, "/new", { default: 0 });
    expect([config.stale, config.version.stale, config.ageMs]).toEqual([false, false, 0]);
  }));

describe("ConfigWatcher.open() with a snapshot", () => {
  test("rejects when its signal aborts, and does not report using the snapshot", () =>
    withConfig(async ({ client, ensemble, warnings, world }) => {
      await (await ConfigWatcher.open(client, "/app", { snapshotFile })).close();
      ensemble.stop(1);
      const stop = new AbortController();
      world.at(world.now + 500, () => stop.abort());
      const opening = ConfigWatcher.open(client, "/app", { snapshotFile, signal: stop.signal });
      await expect(opening).rejects.toMatchObject({ code: "ABORTED", op: "open" });
      expect(warnings).toEqual([]);
    }));

  test("returns a watcher that does not fail if the client closes before a server has responded", () =>
    withConfig(async ({ client, ensemble, world }) => {
      await (await ConfigWatcher.open(client, "/app", { snapshotFile })).close();
      ensemble.stop(1);
      await world.run(1_000);
      await using config = await ConfigWatcher.open(client, "/app", { snapshotFile });
      const failures: Error[] = [];
      config.on("failed", (error) => failures.push(error));
      const values: unknown[] = [];
      const watch = async () => {
        for await (const { value } of config.watch()) values.push(value);
      };
      await Promise.all([watch(), client.close()]);
      expect([values, failures]).toEqual([[{ size: 1 }], []]);
    }));

  test("sets snapshotError if the snapshot fails validation", () =>
    withConfig(async ({ client }) => {
      await (await ConfigWatcher.open(client, "/app", { snapshotFile })).close();
      await client.set("/app", '{"size":2}');
      const schema = z.object({ size: z.number().min(2) });
      await using config = await ConfigWatcher.open(client, "/app", { snapshotFile, schema });
      expect([config.value, config.snapshotError?.code]).toEqual([{ size: 2 }, "CONFIG_SNAPSHOT"]);
    }));

  test("reads the znode if the snapshot records a missing znode and there is no default", () =>
    withConfig(async ({ client }) => {
      await (await ConfigWatcher.open(client, "/new", { snapshotFile, default: 0 })).close();
      await client.create("/new", "1");
      await using config = await ConfigWatcher.open(client, "/new", { snapshotFile });
      expect([config.value, config.snapshotError]).toEqual([1, undefined]);
    }));

  test("warns of an invalid znode, which open() without a snapshot only rejects", () =>
    withConfig(async ({ client, warnings }) => {
      await (await ConfigWatcher.open(client, "/app", { snapshotFile })).close();
      await client.set("/app", "{");
      await expect(ConfigWatcher.open(client, "/app")).rejects.toMatchObject({ code: "CONFIG_INVALID", op: "open" });
      expect(warnings).toEqual([]);
      await using config = await ConfigWatcher.open(client, "/app", { snapshotFile });
      expect(config.stale).toBe(true);
      expect(warnings).toEqual([expect.stringContaining("invalid"), expect.stringContaining("snapshot")]);
    }));
});

test("ConfigTree.ageMs includes the age of a layer from the snapshot, after each restart", () =>
  withConfig(async ({ client, world }) => {
    await client.create("/shared", '{"port":1}');
    const open = () => ConfigTree.open(client, ["/shared", "/app"], { snapshotFile });
    await (await open()).close();
    await revokeRead(client);
    for (const ageMs of [20_000, 40_000]) {
      await world.run(20_000);
      await using tree = await open();
      expect(tree.value).toEqual({ port: 1, size: 1 });
      expectAge(tree.ageMs, ageMs);
    }
  }));
