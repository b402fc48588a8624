import { AsyncLocalStorage } from "node:async_hooks";
import { connect } from "@quorate/core";
import { describe, expect, test, vi } from "vitest";
import * as z from "zod";
import { ConfigTree, ConfigWatcher } from "../../src/index.ts";
import { openFailingClient, poison } from "../support/failing-client.ts";
import { readers, revokeRead, slowSchema, withConfig } from "./fixture.ts";

describe.each(readers)("%s", (_name, open) => {
  test("open() rejects with the server's permanent error", async () => {
    const { client } = await openFailingClient();
    await client.create("/app", poison);
    await expect(open(client)).rejects.toMatchObject({ code: "BAD_ARGUMENTS" });
  });

  test("emits failed, rejects watch() and keeps a stale value after a permanent error", async () => {
    const { client, logger } = await openFailingClient();
    await client.create("/app", '{"size":1}');
    await using config = await open(client);
    const failed = vi.fn();
    config.on("failed", failed);
    const versions = config.watch();
    await versions.next();
    await client.set("/app", poison);
    const error = expect.objectContaining({ code: "BAD_ARGUMENTS" });
    await expect(versions.next()).rejects.toEqual(error);
    expect([failed.mock.calls, config.stale, config.value]).toEqual([[[error]], true, { size: 1 }]);
    expect(logger.error.mock.calls).toEqual([[expect.stringContaining("/app"), { error }]]);
  });

  test("open() rejects if the client closes before there is a value", () =>
    withConfig(async ({ client, world }) => {
      await client.delete("/app");
      world.at(world.now + 1_000, () => client.close());
      await expect(open(client)).rejects.toMatchObject({ code: "CLOSED", op: "open", path: "/app" });
    }));

  test("off() removes a listener, and ignores one that was never added", () =>
    withConfig(async ({ client, world }) => {
      await using config = await open(client);
      const [kept, removed] = [vi.fn(), vi.fn()];
      config.off("missing", removed);
      config.on("missing", kept);
      config.on("missing", removed);
      config.off("missing", removed);
      await client.delete("/app");
      await world.run(1_000);
      expect([kept.mock.calls, removed.mock.calls]).toEqual([[[{ path: "/app" }]], []]);
    }));

  test("ends with the last change if an earlier one takes longer to validate", () =>
    withConfig(async ({ client, world }) => {
      await using config = await open(client, { schema: slowSchema((size) => (size === 2 ? 1_000 : 1)) });
      await client.set("/app", '{"size":2}');
      await world.run(100);
      await client.set("/app", '{"size":3}');
      await world.run(2_000);
      expect(config.value).toEqual({ size: 3 });
    }));

  test("publishes a write that repeats the mzxid and version of its value after a restore", () =>
    withConfig(async ({ client, ensemble, world }) => {
      await using config = await open(client);
      await client.create("/other");
      // After an election, the restored server uses the same epoch again.
      const backup = ensemble.snapshot();
      ensemble.restart(1);
      await world.run(3_000);
      for (let count = 0; count < 10; count++) await client.set("/other", "");
      const { mzxid, version } = await client.set("/app", '{"size":2}');
      await world.run(1_000);
      expect(config.value).toEqual({ size: 2 });

      // The server rejects the reader until it has reached the reader's last zxid again.
      ensemble.restore(backup);
      await using operator = await connect(ensemble.connectString, { logger: false });
      let lastZxid = 0n;
      while (lastZxid < mzxid - 1n) lastZxid = (await operator.set("/other", "")).mzxid;
      expect(await operator.set("/app", '{"size":3}')).toMatchObject({ mzxid, version });
      await world.run(20_000);
      expect(config.value).toEqual({ size: 3 });
    }));

  test("ignores a validation that finishes after close()", () =>
    withConfig(async ({ client, world }) => {
      const config = await open(client, { schema: slowSchema(() => 1_000) });
      await client.delete("/app");
      await world.run(100);
      await client.create("/app", '{"size":2}');
      await world.run(100);
      await config.close();
      await world.run(2_000);
      expect([config.value, config.missing]).toEqual([{ size: 1 }, true]);
    }));
});

test("ConfigWatcher emits no change when it loses read permission", () =>
  withConfig(async ({ client, world }) => {
    await using config = await ConfigWatcher.open(client, "/app");
    const changed = vi.fn();
    config.on("change", changed);
    await revokeRead(client);
    await world.run(1_000);
    expect([config.unreadable, changed.mock.calls]).toEqual([["/app"], []]);
  }));

test("version.author names the author of the latest of several writes", () =>
  withConfig(async ({ client }) => {
    for (const author of ["ann", "bob"]) {
      await using config = await ConfigWatcher.open(client, "/app", { history: 5, author });
      await config.set({ author });
      expect(config.version.author).toBe(author);
    }
  }));

test("ConfigWatcher publishes a change whose transaction corrupts the history", () =>
  withConfig(async ({ client, world }) => {
    await using config = await ConfigWatcher.open(client, "/app", { history: { keep: 5, path: "/history" } });
    await client.transaction().set("/app", "2").create("/history", "{").commit();
    await world.run(1_000);
    expect(config.version).toMatchObject({ value: 2, author: undefined });
  }));

test("ConfigTree emits unreadable once, with the path, while other znodes change", () =>
  withConfig(async ({ client, world }) => {
    await client.create("/app/db", "{}");
    await using tree = await ConfigTree.open(client, "/app");
    const unreadable = vi.fn();
    tree.on("unreadable", unreadable);
    await revokeRead(client, "/app/db");
    await world.run(1_000);
    await client.create("/app/port", "80");
    await world.run(1_000);
    expect([tree.value["port"], unreadable.mock.calls]).toEqual([80, [[{ paths: ["/app/db"] }]]]);
  }));

test("ConfigWatcher keeps watching after its znode is recreated without read permission", () =>
  withConfig(async ({ client, world }) => {
    await using config = await ConfigWatcher.open(client, "/app");
    await client.delete("/app");
    await world.run(1_000);
    await Promise.all([client.create("/app", "{}"), revokeRead(client)]);
    await world.run(1_000);
    expect([config.stale, config.value]).toEqual([true, { size: 1 }]);
    await client.delete("/app");
    await client.create("/app", '{"size":3}');
    await world.run(1_000);
    expect([config.stale, config.value]).toEqual([false, { size: 3 }]);
  }));

describe("a value whose getter throws", () => {
  const uncopyable = {
    get size(): number {
      throw new Error("broken getter");
    },
  };
  const schema = z.object({ size: z.number() }).transform((value) => (value.size === 0 ? uncopyable : value));

  test.each([
    ["a change", '{"size":0}', 1],
    ["the default", "", -1],
  ])("ConfigWatcher reports it as invalid and keeps the last value if it is %s", (_source, data, version) =>
    withConfig(async ({ client, world }) => {
      await using config = await ConfigWatcher.open(client, "/app", { schema, default: { size: 0 } });
      await client.set("/app", data);
      await world.run(1_000);
      expect(config.invalid).toMatchObject({ reason: "undecodable", version, issues: [{ path: [] }] });
      expect(config.value).toEqual({ size: 1 });
    }),
  );
});

test.each(readers)("a listener of a %s runs in the asynchronous context of its on()", (_name, open) =>
  withConfig(async ({ client, world }) => {
    const tenant = new AsyncLocalStorage<string>();
    await using config = (await tenant.run("opener", () => open(client))) as ConfigWatcher;
    const seen: (string | undefined)[] = [];
    config.on("change", () => seen.push(tenant.getStore()));
    tenant.run("subscriber", () => config.on("change", () => seen.push(tenant.getStore())));
    await client.set("/app", '{"size":2}');
    await world.run(1_000);
    expect(seen).toEqual([undefined, "subscriber"]);
  }),
);
