import { type Client, connect } from "@quorate/core";
import { Queue } from "@quorate/sync";
import type { EmbeddedServer } from "@quorate/testing";
import { describe, expect, inject, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { ownPath } from "../support/servers/own-path.ts";
import { zookeeperForFile } from "../support/zookeeper.ts";
import { QuorateProcess, quorate } from "./support/quorate.ts";

let server: EmbeddedServer;

zookeeperForFile(
  (zookeeper) => {
    server = zookeeper.server;
  },
  { checkLeaks: false },
);

/** Runs on the embedded server, or on a real ensemble. */
async function withQueue(
  where: string,
  callback: (queue: Queue<number>, options: { readonly connect: string }, client: Client) => Promise<void>,
): Promise<void> {
  const servers = where === "a real ensemble" ? inject("zookeeper").connectString : server.connectString;
  await using client = await connect(servers);
  await callback(new Queue<number>(client, await ownPath(client)), { connect: servers }, client);
}

async function expectStats(queue: Queue<number>, client: Client, stats: object): Promise<void> {
  await client.sync(queue.path, { quorum: true });
  expect(await queue.stats()).toEqual({ ready: 0, delayed: 0, claimed: 0, failed: 0, ...stats });
}

describe.each(["the embedded server", "a real ensemble"])("on %s", (where) => {
  test("several queue work processes handle each item exactly once", async () => {
    await withQueue(where, async (queue, options, client) => {
      const input = Array.from({ length: 20 }, (_, index) => index).join("\n");
      const put = await quorate(["queue", "put", queue.path, "--lines"], { ...options, input });
      expect(put).toMatchObject({ status: 0, stdout: `20 items put into ${queue.path}\n` });
      const work = ["queue", "work", queue.path, "--until-idle", "3s", "--", "sh", "-c", "cat; echo"];
      const workers = await Promise.all([quorate(work, options), quorate(work, options)]);
      expect(workers.map(({ status }) => status)).toEqual([0, 0]);
      const done = workers.flatMap(({ stdout }) => stdout.trim().split("\n")).filter((line) => line !== "");
      expect(done.map(Number).sort((a, b) => a - b)).toEqual(Array.from({ length: 20 }, (_, index) => index));
      await expectStats(queue, client, {});
    });
  });

  test("on SIGTERM, queue work acknowledges the item if the command succeeds, and requeues it otherwise", async () => {
    await withQueue(where, async (queue, options, client) => {
      await queue.putMany([1, 2]);
      const finishes = "trap 'exit 0' TERM; echo up; while :; do sleep 0.05; done";
      await using finishing = new QuorateProcess(["queue", "work", queue.path, "--", "sh", "-c", finishes], options);
      await finishing.waitForOutput("up\n");
      finishing.kill("SIGTERM");
      expect(await finishing.result).toMatchObject({ status: 143, stdout: "up\n" });
      await expectStats(queue, client, { ready: 1 });

      const dies = "echo up; while :; do sleep 0.05; done";
      await using dying = new QuorateProcess(["queue", "work", queue.path, "--", "sh", "-c", dies], options);
      await dying.waitForOutput("up\n");
      dying.kill("SIGTERM");
      expect(await dying.result).toMatchObject({ status: 143 });
      // Requeued without a delay, because the item did not cause the failure.
      await expectStats(queue, client, { ready: 1 });
    });
  });
});

test("queue work stops the command and continues if the item's claim is lost", async () => {
  await withQueue("the embedded server", async (queue, options, client) => {
    await queue.put(1);
    const script = 'echo "attempt $QUORATE_ATTEMPT"; test "$QUORATE_ATTEMPT" = 2 || sleep 600';
    await using working = new QuorateProcess(["queue", "work", queue.path, "--", "sh", "-c", script], options);
    await working.waitForOutput("attempt 1");
    const [item] = await queue.list();
    await client.delete(`${queue.path}/claims/${item?.id}`);
    await working.waitForOutput("attempt 2");
    expect(working.stderr).toContain("claim lost before completion");
    await eventually(async () => (await queue.size()) === 0);
    working.kill("SIGINT");
    expect(await working.result).toMatchObject({ status: 130 });
  });
});

test("queue take leaves the item in the queue if stdout is closed", async () => {
  await withQueue("the embedded server", async (queue, options, client) => {
    await using taking = new QuorateProcess(["queue", "take", queue.path], options);
    // The watch shows that the command is waiting for an item.
    await eventually(() => server.leaks().watches.some(({ path }) => path.startsWith(queue.path)));
    taking.stopReading();
    await queue.put(1);
    expect(await taking.result).toMatchObject({ status: 141 });
    await expectStats(queue, client, { ready: 1 });
    expect(await quorate(["queue", "take", queue.path], options)).toMatchObject({ status: 0, stdout: "1" });
    await expectStats(queue, client, {});
  });
});
