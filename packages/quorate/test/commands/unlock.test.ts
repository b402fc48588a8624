import { hostname } from "node:os";
import { PassThrough } from "node:stream";
import type { Client } from "@quorate/core";
import { scanItems } from "@quorate/inspector/parts";
import { Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import type { EmbeddedServer } from "@quorate/testing";
import { afterEach, expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { waitForContenders } from "../../../../test/support/recipes/lock-queue.ts";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { Call, type Called, call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  client = await zookeeper.open();
});

afterEach(() => {
  vi.restoreAllMocks();
});

function unlock(...args: string[]): Promise<Called> {
  return call(["unlock", ...args], server);
}

/** Replaces stdin with a stream that the test writes to. */
function stdin({ isTTY = false } = {}): PassThrough {
  const stream = Object.assign(new PassThrough(), { isTTY });
  vi.spyOn(process, "stdin", "get").mockReturnValue(stream as unknown as typeof process.stdin);
  return stream;
}

/** The data of the znodes in a directory. */
async function dataIn(path: string): Promise<string[]> {
  const znodes = await Promise.all((await client.children(path)).map((name) => client.get(`${path}/${name}`)));
  return znodes.map(({ data }) => Buffer.from(data ?? []).toString());
}

test("unlock shows the holder, asks once, and reports the release", async () => {
  await new Mutex(client, "/polite", { id: "anna\u001b[2J" }).acquire({ onRevoke: (lease) => lease.release() });
  const input = stdin({ isTTY: true });
  const running = new Call(["unlock", "/polite", "--timeout", "1m"], server);
  await running.says(/Ask anna.* to release \/polite\? \[y\/N\] /);
  expect(running.stdout).toMatch(/^holds +anna/m);
  expect(await dataIn("/polite")).toEqual([expect.stringContaining("anna")]);
  input.write("y\n");
  const { status, stdout, stderr } = await running.result;
  expect(status).toBe(0);
  expect(stdout).toMatch(/released \/polite\n$/);
  expect(stdout + stderr).not.toContain("\u001b[2J");
  expect(await dataIn("/polite")).toEqual([]);
});

test.each([
  ["no", { isTTY: true }, "n\n", 1, "not confirmed"],
  ["an empty line", { isTTY: true }, "\n", 1, "not confirmed"],
  ["Ctrl-D", { isTTY: true }, "", 1, "not confirmed"],
  ["an empty pipe", {}, "", 2, "pass --yes"],
])("unlock --force changes nothing after %s", async (_, kind, answer, status, message) => {
  await using _lease = await new Mutex(client, "/kept", { id: "anna" }).acquire();
  stdin(kind).end(answer);
  expect(await unlock("/kept", "--force")).toMatchObject({ status, stderr: expect.stringContaining(message) });
  expect(await dataIn("/kept")).toEqual([expect.stringContaining("anna")]);
});

test("unlock changes nothing after Ctrl-C at the question", async () => {
  await using _lease = await new Mutex(client, "/interrupted", { id: "anna" }).acquire();
  stdin({ isTTY: true });
  const running = new Call(["unlock", "/interrupted"], server);
  await running.says(/\[y\/N\]/);
  running.interrupt();
  expect(await running.result).toMatchObject({ status: 130 });
  expect(await dataIn("/interrupted")).toEqual([expect.stringContaining("anna")]);
});

test("unlock exits with status 7 if the holder ignores the request, and the holder's name stays visible", async () => {
  const mutex = new Mutex(client, "/deaf", { id: "anna" });
  await using lease = await mutex.acquire();
  const { status, stdout, stderr } = await unlock("/deaf", "--yes");
  expect(status).toBe(7);
  expect(stdout).toContain("requested a release, but anna still holds /deaf");
  expect(stderr).toContain("--force");
  expect(await dataIn("/deaf")).toEqual(["__REVOKE__"]);
  lease.assertHeld();

  const again = await unlock("/deaf", "--yes", "--timeout", "1ms", "--json");
  expect(again).toMatchObject({ status: 7, stderr: "" });
  const anna = { id: "anna", host: hostname() };
  expect(JSON.parse(again.stdout)).toMatchObject({ kind: "mutex", holders: [{ ...anna, outcome: "requested" }] });
  expect((await call(["locks", "/deaf"], server)).stdout).toMatch(/^holds, asked to release +anna /m);
  expect((await call(["locks", "/"], server)).stdout).toMatch(/^\/deaf +mutex +anna /m);
  expect(await mutex.holder()).toMatchObject({ ...anna, revoked: true });
  expect((await scanItems(client, "/deaf")).items).toMatchObject([{ holders: [{ ...anna, asked: true }] }]);
});

test("locks shows the session of a holder whose id Curator's Revoker has overwritten", async () => {
  await client.create("/java/_c_1-lock-", "__REVOKE__", { mode: "ephemeral-sequential", parents: true });
  expect((await call(["locks", "/java"], server)).stdout).toMatch(/asked to release +session 0x/);
});

test("unlock --force deletes the holder's znode, and the waiter acquires the lock", async () => {
  const lease = await new Mutex(client, "/forced", { id: "anna" }).acquire();
  const waiting = new Mutex(client, "/forced", { id: "ben" }).acquire();
  await waitForContenders(client, "/forced", 2);
  stdin().end("yes");
  const { status, stdout } = await unlock("/forced", "--force");
  expect(status).toBe(0);
  expect(stdout).toContain("1 waiting\ndeleted the znode of anna");
  await using _next = await waiting;
  await eventually(() => lease.signal.aborted);
  expect(await dataIn("/forced")).toEqual([expect.stringContaining("ben")]);
});

test.each([[[]], [["--force"]]])("unlock %j spares a successor that acquired during the question", async (flags) => {
  const lease = await new Mutex(client, "/changed", { id: "anna" }).acquire();
  const waiting = new Mutex(client, "/changed", { id: "ben" }).acquire();
  await waitForContenders(client, "/changed", 2);
  const input = stdin({ isTTY: true });
  const running = new Call(["unlock", "/changed", ...flags], server);
  await running.says(/\[y\/N\]/);
  await lease.release();
  await using _next = await waiting;
  input.write("y\n");
  expect(await running.result).toMatchObject({ status: 4, stdout: expect.stringContaining("anna no longer holds") });
  expect(await dataIn("/changed")).toEqual([expect.stringContaining("ben")]);
});

test.each([[[]], [["--force"]]])("unlock %j spares a successor whose znode has the same name", async (flags) => {
  const path = "/recreated/lock-0000000000";
  await client.create(path, "anna", { mode: "ephemeral", parents: true });
  const input = stdin({ isTTY: true });
  const running = new Call(["unlock", "/recreated", ...flags], server);
  await running.says(/\[y\/N\]/);
  await client.delete(path);
  await client.create(path, "ben", { mode: "ephemeral" });
  input.write("y\n");
  expect(await running.result).toMatchObject({ status: 4 });
  expect(await dataIn("/recreated")).toEqual(["ben"]);
  await client.delete(path);
});

test.each([
  ["readers", "/rw", "/rw", (id: string) => new ReadWriteLock(client, "/rw", { id }).read],
  ["permits", "/sem", "/sem/leases", (id: string) => new Semaphore(client, "/sem", { id, limit: 3 })],
])("unlock needs --force for %s, and deletes one holder or all", async (_, path, directory, lockOf) => {
  for (const id of ["anna", "ben", "cleo"]) await lockOf(id).acquire();
  expect(await unlock(path, "--yes")).toMatchObject({ status: 2, stderr: expect.stringContaining("--force") });
  expect(await unlock(path, "--yes", "--force", "--holder", "dora")).toMatchObject({ status: 1 });
  expect(await unlock(path, "--yes", "--force", "--holder", "ben")).toMatchObject({ status: 0 });
  expect((await dataIn(directory)).map((text) => String(JSON.parse(text).id)).sort()).toEqual(["anna", "cleo"]);
  expect(JSON.parse((await unlock(path, "--yes", "--force", "--json")).stdout).holders).toMatchObject([
    { id: "anna", outcome: "deleted" },
    { id: "cleo", outcome: "deleted" },
  ]);
  expect(await dataIn(directory)).toEqual([]);
});

test("unlock --force deletes nothing at a path that is free, is not a lock, or is above a lock", async () => {
  await client.create("/plain/child", "mine", { parents: true });
  await using _lease = await new Mutex(client, "/above/lock").acquire();
  // The server can delete the containers of earlier tests at any time.
  const stored = () => server.snapshot().znodes.filter(({ path }) => /^\/(plain|above)/.test(path));
  const before = stored();
  for (const path of ["/plain", "/plain/child", "/above"]) {
    const called = await unlock(path, "--yes", "--force");
    expect(called).toMatchObject({ status: 1, stderr: expect.stringContaining(`${path} has no holder`) });
  }
  expect(await unlock("/missing", "--yes", "--force")).toMatchObject({ status: 3 });
  expect(stored()).toEqual(before);
});

test("unlock --force exits with status 9 if the response to the delete is lost", async () => {
  await new Mutex(client, "/lost").acquire();
  server.failNext({ op: "delete", when: "after" });
  expect(await unlock("/lost", "--yes", "--force")).toMatchObject({ status: 9 });
});
