import { type Client, digestAcl } from "@quorate/core";
import { Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import type { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { eventually } from "../../../../../test/support/eventually.ts";
import { waitForContenders } from "../../../../../test/support/recipes/lock-queue.ts";
import { zookeeperForFile } from "../../../../../test/support/zookeeper.ts";
import { Call, call } from "../../support/call.ts";

let server: EmbeddedServer;
let client: Client;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  client = await zookeeper.open();
});

async function locksJson(...args: string[]): Promise<unknown> {
  const { status, stdout, stderr } = await call(["locks", ...args, "--json"], server);
  expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
  return JSON.parse(stdout);
}

test("locks exits with status 3 for a missing path, and with 0 for a path without locks", async () => {
  const missing = await call(["locks", "/missing"], server);
  expect(missing).toMatchObject({ status: 3, stdout: "" });
  expect(missing.stderr).toContain("/missing");
  expect(await call(["ls", "/missing"], server)).toMatchObject({ status: 3 });
  await client.create("/free");
  const free = "no holders or waiters at or below /free\n";
  expect(await call(["locks", "/free"], server)).toMatchObject({ status: 0, stdout: free });
  expect(await locksJson("/free")).toEqual({ path: "/free", holders: [], queue: [], locks: [] });
});

test("locks lists all locks of a subtree in one table, including those of Curator and kazoo", async () => {
  await using _mutex = await new Mutex(client, "/all/jobs/backup", { id: "me" }).acquire();
  const waiting = new AbortController();
  const second = new Mutex(client, "/all/jobs/backup").acquire({ signal: waiting.signal });
  await waitForContenders(client, "/all/jobs/backup", 2);
  const catalogue = new ReadWriteLock(client, "/all/catalogue", { id: "reader" });
  await using _read = await catalogue.read.acquire();
  await using _again = await catalogue.read.acquire();
  await using _permit = await new Semaphore(client, "/all/exports", { limit: 2, id: "exporter" }).acquire();
  // Contenders in the formats of kazoo and Apache Curator.
  await client.create("/all/python/ab12__lock__0000000000", "worker@py", { mode: "ephemeral", parents: true });
  await client.create("/all/java/_c_12-lock-0000000000", "10.0.0.7", { mode: "ephemeral", parents: true });
  await client.create("/all/free", null);

  const { stdout } = await call(["locks", "/all"], server);
  const rows = stdout
    .trimEnd()
    .split("\n")
    .map((line) => line.split(/ {2,}/));
  const duration = expect.stringMatching(/^\d+(\.\d)? m?s$/) as string;
  expect(rows).toEqual([
    ["LOCK", "KIND", "HOLDER", "FOR", "WAITING"],
    ["/all/catalogue", "read-write", "reader and 1 more", duration, "0"],
    ["/all/exports", "semaphore", "exporter", duration, "0"],
    ["/all/java", "mutex", "10.0.0.7", duration, "0"],
    ["/all/jobs/backup", "mutex", "me", duration, "1"],
    ["/all/python", "mutex", "worker@py", duration, "0"],
  ]);
  expect(await locksJson("/all/jobs")).toMatchObject({
    path: "/all/jobs",
    locks: [{ path: "/all/jobs/backup", kind: "mutex", holders: [{ id: "me" }], queue: [{}] }],
  });
  expect(await locksJson("/all/jobs/backup")).toMatchObject({ kind: "mutex", holders: [{ id: "me" }], queue: [{}] });
  expect(await locksJson("/all/catalogue")).toMatchObject({ kind: "read-write", holders: [{}, {}], queue: [] });
  expect(await locksJson("/all/exports")).toMatchObject({ kind: "semaphore", holders: [{ id: "exporter" }] });
  expect(await locksJson("/all", "--shared")).toMatchObject({ locks: [{ kind: "read-write" }] });
  // The default path is the root.
  expect((await call(["locks"], server)).stdout).toContain("/all/jobs/backup");
  waiting.abort();
  await expect(second).rejects.toThrow("aborted");
});

test("locks lists a lock whose holder has no read permission", async () => {
  const acl = [digestAcl("jane", "secret")];
  await client.create("/closed/job", null, { parents: true });
  await client.create("/closed/job/x-lock-0000000000", "jane", { mode: "ephemeral", acl });
  await client.create("/closed/cellar", null, { acl });
  const table = await call(["locks", "/closed"], server);
  expect(table.stdout).toMatch(/^\/closed\/job +mutex +\(no read permission\) +0$/m);
  expect(table.stderr).toBe("warning: no permission to read /closed/cellar\n");
  expect(await locksJson("/closed/job")).toMatchObject({ holders: [{ unreadable: true }] });
});

test("locks --watch prints each change below the path, and leaves no session or watch", async () => {
  const watching = new Call(["locks", "/live", "--watch"], server);
  await watching.says(/watching the locks at and below \/live/);
  const first = await new Mutex(client, "/live/a", { id: "first" }).acquire();
  await watching.says(/ {2}\/live\/a {2}held by first\n/);
  const next = new Mutex(client, "/live/a", { id: "second" }).acquire();
  await watching.says(/ {2}\/live\/a {2}held by first, waiting: second\n/);
  await first.release();
  await watching.says(/ {2}\/live\/a {2}held by second\n/);
  await (await next).release();
  await watching.says(/ {2}\/live\/a {2}free\n/);
  const permit = await new Semaphore(client, "/live/s", { limit: 2, id: "third" }).acquire();
  await watching.says(/ {2}\/live\/s {2}held by third\n/);
  await permit.release();
  await watching.says(/ {2}\/live\/s {2}free\n/);
  watching.interrupt();
  expect(await watching.result).toMatchObject({ status: 130 });
  // The remaining session belongs to this test.
  await eventually(() => server.stats.sessions === 1 && server.stats.watches === 0);
});

test("locks --watch --json prints one document per line", async () => {
  await using _held = await new Mutex(client, "/one", { id: "me" }).acquire();
  const watching = new Call(["locks", "/one", "--watch", "--json"], server);
  await watching.says(/"queue":\[\]\}\n/);
  watching.interrupt();
  const { stdout } = await watching.result;
  const documents = stdout
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as unknown);
  expect(documents).toMatchObject([{ path: "/one", kind: "mutex", holders: [{ id: "me" }], queue: [] }]);
});
