import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ConfigWatcher } from "@quorate/config";
import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { expect, onTestFinished, test } from "vitest";
import { runOn } from "./support/runtimes.ts";

test.each([
  ["node-24", []],
  ["node-26", ["--allow-net"]],
] as const)("a configuration writes its snapshot file on %s under --permission", async (runtime, flags) => {
  const directory = await mkdtemp(join(tmpdir(), "quorate-permission-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  const snapshotFile = join(directory, "snapshot");
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  await client.create("/config", "7");

  const permissions = ["--permission", "--allow-fs-read=*", `--allow-fs-write=${directory}`, ...flags];
  const program = join(import.meta.dirname, "programs/snapshot.mjs");
  await runOn(runtime, [...permissions, program, server.connectString, snapshotFile]);

  await client.set("/config", "invalid");
  await using config = await ConfigWatcher.open(client, "/config", { snapshotFile });
  expect(config.value).toBe(7);
});
