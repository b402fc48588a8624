import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ConfigTree, ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { DubboRegistry } from "@quorate/registry/dubbo";
import { EmbeddedServer } from "@quorate/testing";
import { describe, expect, onTestFinished, test, vi } from "vitest";

type Open = (client: Client, options: { snapshotFile: string; timeoutMs?: number }) => Promise<AsyncDisposable>;

describe.each<[string, Open]>([
  ["ConfigWatcher.open()", (client, options) => ConfigWatcher.open(client, "/app", options)],
  ["ConfigTree.open()", (client, options) => ConfigTree.open(client, "/app", options)],
  ["ServiceRegistry.discover()", (client, options) => new ServiceRegistry(client).discover("orders", options)],
  ["DubboRegistry.discover()", (client, options) => new DubboRegistry(client).discover("org.example.Greeter", options)],
])("%s with another server address", (_, open) => {
  test.each([
    ["ignores", "/staging", "/production"],
    ["ignores", "/staging", ""],
    ["ignores", "", "/production"],
    ["loads", "/staging", "/staging"],
    ["loads", "", "/"],
  ])("%s a snapshot file of the chroot %j under the chroot %j", async (result, written, read) => {
    const directory = await mkdtemp(join(tmpdir(), "quorate-chroot-"));
    onTestFinished(() => rm(directory, { recursive: true }));
    const snapshotFile = join(directory, "snapshot");
    await using server = await EmbeddedServer.start();
    await using writer = await connect(server.connectString + written);
    await writer.create("/app", '{"db": "a"}', { parents: true });
    await (await open(writer, { snapshotFile }))[Symbol.asyncDispose]();

    await using frozen = await EmbeddedServer.start();
    frozen.freeze();
    const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
    await using reader = await connect(frozen.connectString + read, { waitForSession: false, logger });
    // Runs before the client closes, which would otherwise wait for the frozen server.
    using _thaw = { [Symbol.dispose]: () => frozen.thaw() };
    const opening = open(reader, { snapshotFile, timeoutMs: 20 });
    if (result === "loads") {
      await using view = await opening;
      expect(view).toHaveProperty("stale", true);
    } else {
      await expect(opening).rejects.toMatchObject({ code: "TIMEOUT" });
      expect(logger.warn).toHaveBeenCalledWith(expect.stringContaining("another chroot"), expect.anything());
    }
  });
});
