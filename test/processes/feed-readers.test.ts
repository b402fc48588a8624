import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { connect } from "@quorate/core";
import { expect, onTestFinished, test } from "vitest";
import { CompiledBlocks } from "../docs/compile.ts";
import { codeBlock } from "../docs/documents.ts";
import { eventually } from "../support/eventually.ts";
import { RunningProcess } from "../support/process/running-process.ts";
import { startEnsemble } from "../support/servers/ensembles.ts";

/** An endless feed with one event in each response. */
async function startFeed() {
  const feed = { url: "", isDown: false, failures: 0 };
  const server = createServer((request, response) => {
    if (feed.isDown) {
      feed.failures += 1;
      response.writeHead(503).end();
      return;
    }
    const position = Number(new URL(request.url ?? "", feed.url).searchParams.get("after")) + 1;
    setTimeout(() => response.setHeader("feed-position", position).end(`"event ${position}"`), 10);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  feed.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return feed;
}

test("three of the manual's feed readers skip no event through a failing feed, a stop of ZooKeeper's leader and a deploy", async () => {
  await using ensemble = await startEnsemble({ nodes: 3 });
  await using client = await connect(ensemble.connectString);
  const feed = await startFeed();
  const block = codeBlock("docs/recipes/leader.md#run-something-as-leader");
  using compiled = new CompiledBlocks([block]);
  const file = compiled.fileOf(block);
  await writeFile(file, (await readFile(file, "utf8")).replace("https://example.org", feed.url));

  const started: RunningProcess[] = [];
  const ended = new Set<RunningProcess>();
  const start = (): RunningProcess => {
    const reader = new RunningProcess(process.execPath, [file], { env: { QUORATE_CONNECT: ensemble.connectString } });
    onTestFinished(() => reader[Symbol.asyncDispose]());
    void reader.result.then(() => ended.add(reader));
    started.push(reader);
    return reader;
  };
  const stop = async (reader: RunningProcess): Promise<void> => {
    expect(ended.has(reader), reader.stderr).toBe(false);
    reader.kill("SIGTERM");
    expect((await reader.result).status, reader.stderr).toBe(0);
  };
  const events = (): Set<number> =>
    new Set(started.flatMap(({ stdout }) => [...stdout.matchAll(/^event (\d+)\n/gm)].map(([, each]) => Number(each))));
  const readingResumes = async (): Promise<void> => {
    const before = events().size;
    await eventually(() => events().size >= before + 10);
    await eventually(async () => (await client.children("/leaders/feed")).length === 3);
  };

  const readers = [start(), start(), start()];
  await readingResumes();

  feed.isDown = true;
  await eventually(() => feed.failures > readers.length);
  feed.isDown = false;
  await readingResumes();

  await ensemble.stop((await ensemble.leader())?.id ?? 0);
  await readingResumes();

  for (const reader of readers) {
    await stop(reader);
    start();
    await readingResumes();
  }

  await Promise.all(started.slice(readers.length).map(stop));
  await client.sync("/feed-position", { quorum: true });
  const position = Number(Buffer.from((await client.get("/feed-position")).data ?? []).toString());
  expect([...events()].toSorted((a, b) => a - b)).toEqual(Array.from({ length: position }, (_, index) => index + 1));
});
