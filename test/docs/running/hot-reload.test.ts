import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { expect, onTestFinished, test } from "vitest";
import { RunningProcess } from "../../support/process/running-process.ts";
import { codeBlock } from "../documents.ts";

/** Reloads for each line of stdin, because a file watcher can miss an early change. */
const devServer = `
import { createInterface } from "node:readline";
import { createViteServer } from "vitest/node";

const vite = await createViteServer({
  configFile: false,
  logLevel: "error",
  server: { middlewareMode: true, ws: false, watch: null },
  ssr: { external: true },
});
for await (const _ of createInterface({ input: process.stdin })) {
  vite.moduleGraph.invalidateAll();
  await vite.ssrLoadModule("/main.ts");
}
`;

const main = `
import { runFeed } from "./feed.ts";
import { zookeeper } from "./zookeeper.ts";

void runFeed(await zookeeper());
`;

test("after each reload under Vite, the sample's old code stops and its new code leads and listens, with one client", async () => {
  // Inside the repository, so that the packages resolve.
  const cwd = await mkdtemp(resolve("test-results-docs-"));
  onTestFinished(() => rm(cwd, { recursive: true, force: true }));
  await writeFile(join(cwd, "dev.mjs"), devServer);
  await writeFile(join(cwd, "main.ts"), main);
  await writeFile(join(cwd, "zookeeper.ts"), codeBlock("docs/operating/frameworks.md#hot-reload").code);
  const { code } = codeBlock("docs/operating/frameworks.md#vite");
  await using server = await EmbeddedServer.start();
  const env = { QUORATE_CONNECT: server.connectString };
  await using vite = new RunningProcess(process.execPath, ["dev.mjs"], { cwd, env, isTypedTo: true });

  for (const revision of [1, 2, 3]) {
    await writeFile(join(cwd, "feed.ts"), code.replace(/"(leading|stopping|reconfiguring)"/g, `"$1 ${revision}"`));
    vite.type("\n");
    await vite.waitForOutput(`leading ${revision}\n`);
  }
  expect(server.stats.sessions).toBe(1);

  await using client = await connect(server.connectString);
  await client.create("/config");
  await client.create("/config/feed", '{"size":1}');
  await vite.waitForOutput("reconfiguring 3\n");
  expect(vite.stdout).toBe("leading 1\nstopping 1\nleading 2\nstopping 2\nleading 3\nreconfiguring 3\n");
});
