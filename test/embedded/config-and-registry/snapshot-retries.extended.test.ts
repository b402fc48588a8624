import { existsSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { SnapshotStore, unknownStat } from "@quorate/core/internal";
import { ServiceRegistry } from "@quorate/registry";
import { EmbeddedServer } from "@quorate/testing";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { testLogger } from "../../support/logger.ts";

async function temporaryDirectory(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "quorate-snapshots-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  return directory;
}

const views: Record<string, (client: Client, snapshotFile: string) => Promise<AsyncDisposable>> = {
  "a configuration": (client, snapshotFile) => ConfigWatcher.open(client, "/config", { default: 1, snapshotFile }),
  "a service": (client, snapshotFile) => new ServiceRegistry(client).discover("orders", { snapshotFile }),
};

test.for(Object.entries(views))(
  "%s retries a failed snapshot write only while its client is open",
  async ([, open]) => {
    // A file in place of the directory fails every write.
    const blocked = join(await temporaryDirectory(), "state");
    await writeFile(blocked, "");
    await using server = await EmbeddedServer.start();
    await using admin = await connect(server.connectString);
    await admin.create("/config", "2");
    const openFailing = async (name: string) => {
      const messages: string[] = [];
      const log = (message: string): void => void messages.push(message);
      const client = await connect(server.connectString, { logger: testLogger({ warn: log, error: log }) });
      const view = await open(client, join(blocked, name));
      await eventually(() => expect(messages.join()).toContain("cannot be written"));
      return { client, view };
    };

    // The retry of the closed client would be due first.
    const closed = await openFailing("closed");
    await closed.client.close();
    const running = await openFailing("running");
    await using _client = running.client;
    await rm(blocked);

    await eventually(() => expect(existsSync(join(blocked, "running"))).toBe(true));
    await running.view[Symbol.asyncDispose]();
    expect(existsSync(join(blocked, "closed"))).toBe(false);
  },
);

test("a snapshot is written again after one that exceeded the size limit", async () => {
  const file = join(await temporaryDirectory(), "snapshot");
  const failures: string[] = [];
  const client = { servers: ["zk:2181"], state: "connected" } as const;
  const store = new SnapshotStore(file, "test/1", { kind: "test", paths: [], codec: "json" }, client, (message) =>
    failures.push(message),
  );
  for (const bytes of [37 * 2 ** 20, 1]) {
    store.save([{ path: "/a", data: Buffer.alloc(bytes), stat: unknownStat }]);
    await store.settled();
  }
  expect([failures, existsSync(file)]).toEqual([[expect.stringContaining("size limit")], true]);
});
