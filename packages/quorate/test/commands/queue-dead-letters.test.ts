import { PassThrough } from "node:stream";
import type { Client } from "@quorate/core";
import { Queue } from "@quorate/sync";
import type { EmbeddedServer } from "@quorate/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { Call, call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  client = await zookeeper.open();
});

function queueAt(path: string): Queue<Uint8Array> {
  return new Queue<Uint8Array>(client, path, { codec: "bytes" });
}

async function fail(queue: Queue<Uint8Array>, data: string | Uint8Array, reason?: string, key?: string): Promise<void> {
  await queue.put(Buffer.from(data), { key });
  await (await queue.take()).deadLetter({ reason });
}

function useTerminal(): PassThrough {
  const stdin = Object.assign(new PassThrough(), { isTTY: true });
  const spy = vi.spyOn(process, "stdin", "get").mockReturnValue(stdin as unknown as typeof process.stdin);
  onTestFinished(() => spy.mockRestore());
  return stdin;
}

test("queue list shows each dead letter's payload and reason on one escaped line", async () => {
  const queue = queueAt("/reasons");
  await fail(queue, "a\u001b[2J", "no\nsuch\u202euser", "ada");
  await fail(queue, new Uint8Array([0xff, 0x1b]));
  await fail(queue, "x".repeat(500_000), "y".repeat(5_000));
  const lines = (await call(["queue", "list", "/reasons"], server)).stdout.split("\n");
  expect(lines.slice(1)).toEqual([
    expect.stringMatching(/ DATA +REASON$/),
    expect.stringMatching(/ a\\x1b\[2J +no\\x0asuch\\u202euser$/),
    expect.stringMatching(/ \(2 bytes\) +\(none\)$/),
    expect.stringMatching(/ x{80}\.\.\. +y{1023}…$/),
    "",
  ]);
  expect(
    JSON.parse((await call(["queue", "list", "/reasons", "--json", "-n", "2"], server)).stdout).failed,
  ).toMatchObject([
    { data: "a\u001b[2J", reason: "no\nsuch\u202euser", key: "ada" },
    { data: "/xs=", encoding: "base64" },
  ]);
  expect((await call(["queue", "list", "/reasons", "-n", "1"], server)).stderr).toContain("2 more failed");
});

test("queue retry --all requeues the other items, and exits with status 4, if it skips an item", async () => {
  const queue = queueAt("/skipped");
  for (const key of ["a", "a", "b"]) await fail(queue, "1", "broken", key);
  const [first, second, third] = (await queue.failed.list()).map(({ id }) => id);
  const { status, stdout, stderr } = await call(["queue", "retry", "/skipped", "--all", "--json"], server);
  expect(status).toBe(4);
  expect(JSON.parse(stdout)).toEqual({ path: "/skipped", count: 2, items: [first, third], skipped: [second] });
  expect(stderr).toContain("1 item skipped");
  expect(await queue.stats()).toMatchObject({ ready: 2, failed: 1 });
});

test("queue discard deletes only the named item, with its reason", async () => {
  const queue = queueAt("/one");
  for (const reason of ["first", "second"]) await fail(queue, "1", reason);
  const id = (await queue.failed.list())[0]?.id ?? "";
  expect(await call(["queue", "discard", "/one", id], server)).toMatchObject({ stdout: "1 item deleted\n" });
  expect(await queue.failed.list()).toMatchObject([{ reason: "second" }]);
  expect(await client.children("/one/details")).toHaveLength(1);
});

test.each([
  ["y", 0, ["late"]],
  ["n", 1, ["early", "late"]],
])("queue discard --all asks on a terminal and keeps later dead letters (answer: %s)", async (answer, status, kept) => {
  const queue = queueAt(`/asked-${answer}`);
  await fail(queue, "1", "early");
  const stdin = useTerminal();
  const discarding = new Call(["queue", "discard", `/asked-${answer}`, "--all"], server);
  await discarding.says("Permanently delete 1 item");
  await fail(queue, "2", "late");
  stdin.write(`${answer}\n`);
  expect(await discarding.result).toMatchObject({ status });
  expect((await queue.failed.list()).map(({ reason }) => reason)).toEqual(kept);
});

test("queue discard --all --yes does not ask on a terminal", async () => {
  await fail(queueAt("/unasked"), "1");
  useTerminal();
  const called = await call(["queue", "discard", "/unasked", "--all", "--yes"], server);
  expect(called).toEqual({ status: 0, stdout: "1 item deleted\n", stderr: "" });
});

test.each(["retry", "discard"])("queue %s --all exits with status 3 if the path is not a queue", async (name) => {
  await fail(queueAt(`/${name}/mail`), "1");
  await client.create(`/${name}/config`, "{}");
  for (const path of [`/${name}`, `/${name}/config`]) {
    const called = await call(["queue", name, path, "--all"], server);
    expect(called).toEqual({ status: 3, stdout: "", stderr: `quorate: ${path} is not a queue\n` });
  }
});

test("queue discard --all does not count an item that was requeued during the question", async () => {
  const queue = queueAt("/requeued");
  for (const data of ["1", "2"]) await fail(queue, data);
  const [first = "", second] = (await queue.failed.list()).map(({ id }) => id);
  const stdin = useTerminal();
  const discarding = new Call(["queue", "discard", "/requeued", "--all", "--json"], server);
  await discarding.says("Permanently delete 2 items");
  await queue.failed.retry(first);
  stdin.write("y\n");
  expect(JSON.parse((await discarding.result).stdout)).toMatchObject({ count: 1, items: [second] });
  expect(await queue.stats()).toMatchObject({ ready: 1, failed: 0 });
});

test.each(["retry", "discard"])("queue %s accepts job ids and the earlier ids of an item", async (name) => {
  const path = `/ids-${name}`;
  const queue = queueAt(path);
  await queue.put(Buffer.from("1"));
  const item = await queue.take();
  await item.deadLetter({ reason: "broken" });
  await fail(queue, "2");
  await client.create(`${path}/failed/q0-a1-0000000007`, "legacy");
  const jobIds = (await queue.failed.list()).map(({ jobId }) => jobId).filter((id) => id !== item.jobId);
  const called = await call(["queue", name, path, item.id, ...jobIds, ...jobIds], server);
  expect(called).toMatchObject({ status: 0, stdout: expect.stringMatching(/^3 items/) });
  expect(await queue.stats()).toMatchObject({ ready: name === "retry" ? 3 : 0, failed: 0 });
});

test("queue discard says that a job is not a dead letter if it is queued or claimed", async () => {
  const queue = queueAt("/live");
  for (const data of ["1", "2"]) await queue.put(Buffer.from(data));
  await using _claimed = await queue.take();
  for (const { jobId, holder } of await queue.list()) {
    expect(await call(["queue", "discard", "/live", jobId], server)).toMatchObject({
      status: 3,
      stderr: expect.stringContaining(`is not a dead letter, it is ${holder ? "claimed" : "in the queue"}`),
    });
  }
});

test("queue discard deletes nothing if two dead letters have the job id", async () => {
  const queue = queueAt("/twins");
  await fail(queue, "1");
  const { id = "", jobId = "" } = (await queue.failed.list())[0] ?? {};
  await client.create(`/twins/failed/${id.replace(/\d$/, "9")}`, "1");
  const called = await call(["queue", "discard", "/twins", jobId], server);
  expect(called).toMatchObject({ status: 2, stderr: expect.stringMatching(`is ambiguous.*${id}`) });
  expect(await queue.stats()).toMatchObject({ failed: 2 });
});
