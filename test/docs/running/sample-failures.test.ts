import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ReadWriteLock } from "@quorate/lock";
import { Queue } from "@quorate/sync";
import { afterAll, describe, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import type { RunningProcess } from "../../support/process/running-process.ts";
import { CompiledBlocks } from "../compile.ts";
import { type CodeBlock, codeBlock } from "../documents.ts";
import { Stage } from "./stage.ts";
import { startBlock } from "./start-block.ts";

const blocks = {
  leader: codeBlock("docs/recipes/leader.md#leader-election"),
  reader: codeBlock("docs/recipes/leader.md#run-something-as-leader"),
  reaction: codeBlock("docs/recipes/config.md#reacting-to-one-key"),
  migration: codeBlock("docs/reference/locks.md#running-a-migration-once"),
  downgrade: codeBlock("docs/reference/locks.md#downgrading-a-write-lock"),
  revocation: codeBlock("docs/reference/locks.md#revocation"),
  worker: codeBlock("docs/recipes/queues.md#queues"),
  consume: codeBlock("docs/recipes/queues.md#consume-in-your-own-loop"),
  take: codeBlock("docs/recipes/queues.md#claimed-items"),
  vite: codeBlock("docs/operating/frameworks.md#vite"),
};
const compiled = new CompiledBlocks(Object.values(blocks));

afterAll(() => compiled[Symbol.dispose]());

const start = (block: CodeBlock, stage: Stage, edit?: (code: string) => string): Promise<RunningProcess> =>
  startBlock(compiled.fileOf(block), {}, stage, edit);

/** A sample's work is a `console.log()`. This edit makes it throw the first time that it prints `line`. */
const failOnce = (line: string) => (code: string) =>
  `
  const print = console.log;
  console.log = (line) => {
    if (line !== ${JSON.stringify(line)}) return print(line);
    console.log = print;
    throw new Error("the work failed");
  };
  ${code}`;

/** As in a request handler, the client stays open and the sample's error does not end the process. */
const keepRunning = (code: string): string => `
  import { Client } from "@quorate/core";
  Client.prototype[Symbol.asyncDispose] = async () => {};
  process.on("uncaughtException", (error) => console.log("caught", error.code));
  ${code}`;

/** Other code holds a lock until `/finish` exists, and then makes a fenced write. */
const holdLock = (code: string): string =>
  `import { Mutex } from "@quorate/lock"; ${code}`.replace(
    'process.once("SIGTERM"',
    `const other = await new Mutex(client, "/locks/other").acquire();
    void (async () => {
      while (!(await client.exists("/finish")));
      await other.transaction().create("/finished").commit();
      await other.release();
    })();
    $&`,
  );

describe.concurrent("after a failure of its own work,", () => {
  test("the leader leads again", async () => {
    await using stage = await Stage.open();
    await using running = await start(blocks.leader, stage, failOnce("leading"));
    await running.waitForOutput("the work failed");
    await eventually(() => running.stdout === "leading\n");
    await stage.hasEphemerals("/leaders/feed/");
  });

  test.for([blocks.reader, blocks.revocation])("$name reports the status and sends more requests", async (block) => {
    await using stage = await Stage.open();
    stage.status = 503;
    await using running = await start(block, stage);
    await running.waitForOutput("status 503");
    stage.status = 200;
    const { requests } = stage;
    await eventually(() => stage.requests > requests + 1);
  });

  test("the reaction to a key applies the next version, even if that restores the former value", async () => {
    await using stage = await Stage.open();
    const value = (host: string): string => JSON.stringify({ logLevel: "info", db: { host } });
    await stage.client.create("/config/billing", value("db-1"), { parents: true });
    await using running = await start(blocks.reaction, stage, failOnce("connecting to typo"));
    await running.waitForOutput("db-1");
    await stage.client.set("/config/billing", value("typo"));
    await running.waitForOutput("the work failed");
    await stage.client.set("/config/billing", value("db-1"));
    await running.waitForOutput(/(connecting to db-1\n){2}/);
  });

  test("the consume() loop processes the item again after a delay", async () => {
    await using stage = await Stage.open();
    const queue = new Queue(stage.client, "/queues/invoices");
    await queue.put({ id: "last" });
    await using running = await start(blocks.consume, stage, failOnce("last"));
    await eventually(async () => (await queue.list()).some(({ dueMs }) => dueMs !== undefined));
    expect(await running.result).toMatchObject({ status: 0, stdout: "last\n" });
    expect(await queue.stats()).toEqual({ ready: 0, delayed: 0, claimed: 0, failed: 0 });
  });

  test("the read-write lock's sample releases its write lock", async () => {
    await using stage = await Stage.open();
    stage.server.failNext({ op: "multi", path: "/catalogue", when: "after" });
    await using running = await start(blocks.downgrade, stage, keepRunning);
    await running.waitForOutput("caught CONNECTION_LOSS");
    expect(await new ReadWriteLock(stage.client, "/locks/catalogue").read.tryAcquire()).toBeDefined();
    expect(stage.server.stats.sessions).toBe(2);
  });

  test("the sample of take() releases its item", async () => {
    await using stage = await Stage.open();
    const queue = new Queue(stage.client, "/queues/invoices");
    await queue.put({ id: "1" });
    await stage.client.create("/invoices/1", null, { parents: true });
    await using running = await start(blocks.take, stage, keepRunning);
    await running.waitForOutput("caught");
    expect(await queue.stats()).toMatchObject({ ready: 1, claimed: 0 });
    expect(stage.server.stats.sessions).toBe(2);
  });
});

test("the migration's sample kills a child that handles SIGTERM when the lock is lost", async () => {
  await using stage = await Stage.open();
  const script = `
    const work = setTimeout(() => console.log("ran to its end"), 60_000);
    process.on("SIGTERM", () => {
      console.log("finishing the current step");
      clearTimeout(work);
    });
    console.log("migrating");`;
  await writeFile(join(stage.directory, "migrate.js"), script);
  await using running = await start(blocks.migration, stage);
  await running.waitForOutput("migrating");
  const [holder] = await stage.client.children("/locks/migrations");
  await stage.client.delete(`/locks/migrations/${holder}`);
  // The child shares the sample's stdout, so the result also waits for the child's end.
  const { stdout, stderr } = await running.result;
  expect(stderr).toContain("LEASE_LOST");
  expect(stdout).toBe("migrating\n");
  expect(await stage.client.exists("/migrated-add-index")).toBeUndefined();
});

describe.concurrent("on SIGTERM,", () => {
  test.for([blocks.leader, blocks.worker])("$name waits for a lock that other code holds", async (block) => {
    await using stage = await Stage.open();
    await using running = await start(block, stage, holdLock);
    await running.waitForOutput(/leading|migrating/);
    running.kill("SIGTERM");
    await eventually(() => {
      const { ephemerals, watches } = stage.server.leaks();
      return [...ephemerals, ...watches].every(({ path }) => path.startsWith("/locks/"));
    });
    await stage.client.create("/finish");
    expect(await running.result).toMatchObject({ status: 0, stderr: "" });
    expect(await stage.client.exists("/finished")).toBeDefined();
  });

  test("the Vite sample ends without an error in client.shutdown()", async () => {
    await using stage = await Stage.open();
    const main = `
      import { connect } from "@quorate/core";
      const client = await connect(process.env.QUORATE_CONNECT);
      process.once("SIGTERM", () => void client.shutdown());
      await runFeed(client);`;
    await using running = await start(blocks.vite, stage, (code) => code + main);
    await running.waitForOutput("leading");
    running.kill("SIGTERM");
    expect(await running.result).toEqual({ status: 0, stdout: "leading\nstopping\n", stderr: "" });
  });
});
