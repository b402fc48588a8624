import { existsSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { connect } from "@quorate/core";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { Call, call } from "../support/call.ts";

let server: EmbeddedServer;
let directory: string;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  directory = await zookeeper.temporaryDirectory();
});

interface Listed {
  readonly stats: Record<string, number>;
  readonly items: { readonly data: string; readonly holder: unknown }[];
  readonly failed: { readonly id: string; readonly jobId: string; readonly data: string }[];
}

async function listed(path: string): Promise<Listed> {
  const { status, stdout } = await call(["queue", "list", path, "--json"], server);
  expect(status).toBe(0);
  return JSON.parse(stdout) as Listed;
}

test("queue put stores JSON unchanged, including large integers", async () => {
  await using client = await connect(server.connectString);
  const item = '{"id":9007199254740993}';
  const { status, stdout } = await call(["queue", "put", "/exact", item], server);
  expect({ status, stdout }).toEqual({ status: 0, stdout: "1 item put into /exact\n" });
  const taken = await new Queue<string>(client, "/exact", { codec: "text" }).take();
  expect(taken.value).toBe(item);
  await taken.ack();
});

test("queue put rejects an item that is not JSON unless --format allows it", async () => {
  const { status, stderr } = await call(["queue", "put", "/text", "hello"], server);
  expect({ status, stderr }).toEqual({
    status: 2,
    stderr:
      "quorate: the item is not JSON: expected a value at line 1, column 1; use --format text to add it unchanged\n",
  });
  expect(await call(["queue", "put", "/text", "hello", "--format", "text"], server)).toMatchObject({ status: 0 });
  expect((await listed("/text")).items).toMatchObject([{ data: "hello" }]);
});

test("queue put --lines adds all lines or none", async () => {
  const file = join(directory, "lines");
  await writeFile(file, "1\r\n\r\n2\nthree\n");
  const rejected = await call(["queue", "put", "/lines", "--lines", "--file", file], server);
  expect(rejected).toMatchObject({
    status: 2,
    stderr: expect.stringContaining("line 4 is not JSON: expected a value at line 4, column 1"),
  });
  expect((await listed("/lines")).items).toEqual([]);
  const put = await call(["queue", "put", "/lines", "--lines", "--format", "text", "--file", file, "--json"], server);
  expect(JSON.parse(put.stdout)).toEqual({ path: "/lines", put: 3 });
  expect((await listed("/lines")).items.map(({ data }) => data)).toEqual(["1", "2", "three"]);
});

test("queue put --format bytes stores binary data unchanged", async () => {
  const file = join(directory, "bytes");
  await writeFile(file, Buffer.from([0xff, 0x00, 0x0a]));
  expect(await call(["queue", "put", "/bytes", "--file", file], server)).toMatchObject({ status: 2 });
  await call(["queue", "put", "/bytes", "--file", file, "--format", "bytes"], server);
  const { stdout } = await call(["queue", "take", "/bytes", "--json"], server);
  expect(JSON.parse(stdout)).toMatchObject({ data: "/wAK", encoding: "base64", attempts: 1 });
});

test("queue list shows claimed and delayed items, and escapes control characters", async () => {
  await using client = await connect(server.connectString);
  const queue = new Queue<string>(client, "/who", { codec: "text", id: "ada\u001b[2J" });
  await queue.put("first");
  await using item = await queue.take();
  await queue.put("second\u001b[2J");
  await queue.put("third", { delayMs: 3_600_000 });
  const { stdout } = await call(["queue", "list", "/who"], server);
  expect(stdout).not.toContain("\u001b");
  const lines = stdout.split("\n");
  expect(lines[0]).toBe("1 ready, 1 delayed, 1 claimed, 0 failed");
  expect(lines[2]).toMatch(/^claimed by ada\\x1b\[2J, \d.* 1 +q0-\S+ +\w{18} +first$/);
  expect(lines[3]).toMatch(/^ready +0 .* second\\x1b\[2J$/);
  expect(lines[4]).toMatch(/^in (59 min|1 h)/);
  expect((await listed("/who")).items[0]?.holder).toMatchObject({ id: "ada\u001b[2J", session: expect.any(String) });
  item.assertHeld();
});

test("queue take exits with status 7 on timeout", async () => {
  expect(await call(["queue", "take", "/empty", "--timeout", "50ms"], server)).toMatchObject({ status: 7, stdout: "" });
});

test("queue work dead-letters an item after --max-attempts, and queue retry requeues it", async () => {
  skipWithout("POSIX commands");
  const log = join(directory, "log");
  for (const item of ["1", "2"]) await call(["queue", "put", "/work", item], server);
  const script = `item=$(cat); echo "$item $QUORATE_ATTEMPT $QUORATE_PATH" >> ${log}; test "$item" = 2`;
  const work = ["queue", "work", "/work", "--max-attempts", "2", "--retry-after", "1ms", "--until-idle", "2s"];
  const { status, stderr } = await call([...work, "--", "sh", "-c", script], server);
  expect(status).toBe(1);
  expect(stderr).toMatch(/exited with status 1; requeued after attempt 1\n/);
  expect(stderr).toMatch(/exited with status 1; dead-lettered after attempt 2\n/);
  expect((await readFile(log, "utf8")).trim().split("\n").sort()).toEqual(["1 1 /work", "1 2 /work", "2 1 /work"]);
  const { stats, failed } = await listed("/work");
  expect(stats).toEqual({ ready: 0, delayed: 0, claimed: 0, failed: 1 });

  expect(await call(["queue", "retry", "/work"], server)).toMatchObject({ status: 2 });
  const retried = await call(["queue", "retry", "/work", failed[0]?.id ?? ""], server);
  expect(retried).toMatchObject({ status: 0, stdout: "1 item requeued\n" });
  expect(await call(["queue", "retry", "/work", failed[0]?.id ?? ""], server)).toMatchObject({ status: 3 });
  const checkJobId = `test "$QUORATE_JOB_ID" = ${failed[0]?.jobId}`;
  expect(await call([...work, "--", "sh", "-c", checkJobId], server)).toMatchObject({ status: 0 });
  expect((await listed("/work")).stats).toEqual({ ready: 0, delayed: 0, claimed: 0, failed: 0 });
});

test("queue retry --all skips an item whose key is taken", async () => {
  await using client = await connect(server.connectString);
  const queue = new Queue<number>(client, "/taken");
  for (const key of ["a", "a", "b"]) {
    await queue.put(1, { key });
    await (await queue.take()).deadLetter();
  }
  expect(await call(["queue", "retry", "/taken", "--all"], server)).toMatchObject({
    stdout: "2 items requeued\n",
    stderr: expect.stringContaining("another item with its key"),
  });
});

test("queue discard deletes only dead-lettered items", async () => {
  await using client = await connect(server.connectString);
  const queue = new Queue<number>(client, "/discard");
  await queue.put(1);
  await (await queue.take()).deadLetter();
  await queue.put(2);
  expect(await call(["queue", "discard", "/discard", "--all"], server)).toMatchObject({ stdout: "1 item deleted\n" });
  expect((await listed("/discard")).stats).toMatchObject({ ready: 1, failed: 0 });
});

test.each(["retry", "discard"])(
  "queue %s changes nothing if an item is missing, and names that item",
  async (command) => {
    await using client = await connect(server.connectString);
    const path = `/mistyped-${command}`;
    const queue = new Queue<number>(client, path);
    await queue.put(1);
    await (await queue.take()).deadLetter();
    const id = (await queue.failed.list())[0]?.id ?? "";
    const gone = id.replace(/\d$/, "9");
    const result = await call(["queue", command, path, id, gone], server);
    expect(result).toMatchObject({
      status: 3,
      stdout: "",
      stderr: expect.stringContaining(`no dead-lettered item ${gone} in`),
    });
    expect((await listed(path)).stats).toMatchObject({ failed: 1 });
    const nowhere = await call(["queue", command, "/nowhere", "--all"], server);
    expect(nowhere).toMatchObject({ status: 0, stderr: expect.stringContaining("/nowhere does not exist") });
  },
);

test.each([
  ["put", "--priority", "high"],
  ["put", "--priority", ""],
  ["put", "--max-items", "0"],
  ["work", "--max-attempts", "0"],
])("queue %s %s '%s' is rejected before connecting, naming the option", async (command, option, value) => {
  await using unused = await EmbeddedServer.start();
  const received = (): string | undefined => /^zk_packets_received\t\d+$/m.exec(unused.fourLetterWord("mntr"))?.[0];
  expect(received()).toBe("zk_packets_received\t0");
  const { status, stderr } = await call(["queue", command, "/refused", option, value, "--", "1"], unused);
  expect({ status, stderr }).toEqual({ status: 2, stderr: expect.stringContaining(`${option} <number>`) });
  expect(received()).toBe("zk_packets_received\t0");
});

test("queue work counts no attempt if the command cannot be started", async () => {
  await call(["queue", "put", "/unrunnable", "1"], server);
  for (const [program, status] of [
    [join(directory, "missing"), 127],
    ["", expect.any(Number)],
  ]) {
    const result = await call(["queue", "work", "/unrunnable", "--max-attempts", "1", "--", program], server);
    expect(result).toMatchObject({ status });
    expect((await listed("/unrunnable")).stats).toMatchObject({ ready: 1, claimed: 0 });
  }
});

test("queue work does not count an attempt that SIGTERM of the worker has ended", async () => {
  skipWithout("POSIX commands");
  await call(["queue", "put", "/stopped", "1"], server);
  const file = join(directory, "stopped");
  const job = ["sh", "-c", ': > "$0"; exec sleep 600', file];
  const running = new Call(["queue", "work", "/stopped", "--max-attempts", "1", "--", ...job], server);
  await eventually(() => existsSync(file));
  running.interrupt("SIGTERM");
  await running.result;
  expect((await listed("/stopped")).stats).toMatchObject({ ready: 1, failed: 0 });
  const isFirstAttempt = ["sh", "-c", 'test "$QUORATE_ATTEMPT" = 1'];
  const next = ["queue", "work", "/stopped", "--max-attempts", "1", "--until-idle", "200ms", "--", ...isFirstAttempt];
  expect(await call(next, server)).toMatchObject({ status: 0 });
  expect((await listed("/stopped")).stats).toMatchObject({ ready: 0, failed: 0 });
});

/** Drops the response to the next transaction, then expires the session before the client can check the outcome. */
async function loseResponse(meanwhile: () => Promise<unknown>): Promise<void> {
  const lost = server.failNext({ op: "multi", when: "after" });
  await meanwhile();
  await lost.settled;
  for (const id of server.leaks().sessions) server.expireSession(id);
}

test("queue work warns and continues if the outcome of an ack is unknown", async () => {
  skipWithout("POSIX commands");
  const [ready, go] = [join(directory, "ready"), join(directory, "go")];
  await call(["queue", "put", "/doubt", "1"], server);
  const script = `touch ${ready}; while ! test -e ${go}; do sleep 0.05; done`;
  const working = new Call(["queue", "work", "/doubt", "--until-idle", "2s", "--", "sh", "-c", script], server);
  await eventually(() => existsSync(ready));
  await loseResponse(() => writeFile(go, ""));
  expect(await working.result).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/: unknown whether the item was acknowledged; it may be delivered again\n/),
  });
});

test("queue put exits with status 9 if the response is lost", async () => {
  await call(["queue", "put", "/doubtful-put", "1"], server);
  const putting = new Call(["queue", "put", "/doubtful-put", "2"], server);
  await loseResponse(() => Promise.resolve());
  expect(await putting.result).toMatchObject({
    status: 9,
    stderr: expect.stringContaining("unknown whether it was put"),
  });
});

test("queue list and take show the same job id after a retry, an export and an import", async () => {
  await using client = await connect(server.connectString);
  const queue = new Queue<number>(client, "/job-id");
  await queue.put(1, { key: "a" });
  const item = await queue.take();
  await item.deadLetter({ reason: "broken" });
  const { jobId } = item;
  expect((await listed("/job-id")).failed).toMatchObject([{ jobId }]);
  const file = join(directory, "job-id.export");
  await writeFile(file, (await call(["export", "/job-id"], server)).stdout);
  expect(await call(["import", file, "/job-id-copy"], server)).toMatchObject({ status: 0 });
  await call(["queue", "retry", "/job-id-copy", "--all"], server);
  expect((await call(["queue", "list", "/job-id-copy"], server)).stdout).toMatch(new RegExp(` JOB .*\n.* ${jobId} `));
  expect(JSON.parse((await call(["queue", "take", "/job-id-copy", "--json"], server)).stdout)).toMatchObject({ jobId });
});

test("queue work --until-idle exits with 7 if the time ends in an outage", async () => {
  await using own = await EmbeddedServer.start();
  const working = new Call(["queue", "work", "/idle", "--until-idle", "3s", "--", "true"], own);
  await working.says("working on /idle");
  await own.close();
  expect(await working.result).toMatchObject({ status: 7, stderr: expect.stringContaining("no ZooKeeper server") });
});
