import { describe, expect, it, vi } from "vitest";
import { rejection } from "../../../test/support/fake/turns.ts";
import { Mutex, ReadWriteLock } from "../src/index.ts";
import { outcomeOf, serveUntil } from "./support/calls.ts";
import { serveAll } from "./support/contender.ts";
import { a, tree, withLockDirectory } from "./support/lock-directory.ts";

withLockDirectory();

const quotaExceeded = -125;
const keys = (name: string, length: number) => Array.from({ length }, (_, index) => `/l/${name}-${index}`);
const lock = (paths: readonly string[]) =>
  outcomeOf(a, Promise.all(paths.map((path) => new Mutex(a.client, path).run(() => {}))));
const directoryCreates = () => a.session.takeLog().filter((request) => request.startsWith("createContainer"));

async function afterNewKeys(count: number): Promise<void> {
  await lock(keys("earlier", count));
  a.session.takeLog();
}

describe("a lock for a new key", () => {
  it.each([
    { earlier: 2, path: "/l/key", expected: ["create2", "getChildren"] },
    { earlier: 3, path: "/l/key", expected: ["createContainer", "create2", "getChildren"] },
    { earlier: 3, path: "/l/a/b", expected: ["createContainer", "createContainer", "create2", "getChildren"] },
    { earlier: 3, path: "/l/a/b/c/d/e/f/g", expected: ["create2", "getChildren"] },
    { earlier: 3, path: "/l/earlier-0", expected: ["create2", "getChildren"] },
    { earlier: 3, path: "/other/key", expected: ["create2", "getChildren"] },
  ])("first sends $expected for $path after $earlier new keys", async ({ earlier, path, expected }) => {
    await afterNewKeys(earlier);
    const acquiring = new Mutex(a.client, path).acquire();
    await a.session.serve(0);
    expect(a.session.open.map(({ operation }) => operation.op)).toEqual(expected);
    await outcomeOf(a, acquiring);
    expect(tree.children(path)).toHaveLength(1);
  });

  it("is acquired if the predicted create fails", async () => {
    await afterNewKeys(3);
    const acquiring = new Mutex(a.client, "/l/key").acquire();
    await serveUntil(a, "createContainer");
    await a.session.respondWithError(quotaExceeded);
    await outcomeOf(a, acquiring);
    expect(tree.children("/l/key")).toHaveLength(1);
  });

  it.each([
    { earlier: 10, failures: 16 },
    { earlier: 200, failures: 252 },
  ])("stops predicting after $failures failed creates, if $earlier keys were new", async ({ earlier, failures }) => {
    await afterNewKeys(earlier);
    for (const path of keys("existing", 300)) tree.create(path);
    for (const expected of [failures, 0]) {
      await lock(keys("existing", 300));
      expect(directoryCreates()).toHaveLength(expected);
    }
    await Promise.all([a.client.close(), serveAll(a)]);
  });
});

describe("readers of a missing lock", () => {
  const read = () => new ReadWriteLock(a.client, "/l/a/b").read.acquire();

  it("create each parent once", async () => {
    await outcomeOf(a, Promise.all(Array.from({ length: 20 }, read)));
    expect(directoryCreates()).toEqual(["/l", "/l/a", "/l/a/b"].map((path) => `createContainer ${path}`));
  });

  it("create a parent themselves if the shared create fails", async () => {
    const results = Promise.allSettled([read(), read()]);
    await serveUntil(a, "createContainer", "/l/a/b");
    await a.session.respondWithError(quotaExceeded);
    expect(await outcomeOf(a, results)).toMatchObject([{ status: "rejected" }, { status: "fulfilled" }]);
  });
});

async function sweepTwice(): Promise<void> {
  await vi.advanceTimersByTimeAsync(4_000);
  await a.session.disconnect();
  await a.session.connect();
  await serveAll(a);
  await vi.advanceTimersByTimeAsync(4_000);
  await serveAll(a);
}

describe.each([
  ["within seconds", () => vi.advanceTimersByTimeAsync(4_000).then(() => serveAll(a))],
  ["after a sweep has lost its connection", sweepTwice],
  ["in close()", () => Promise.all([a.client.close(), serveAll(a)])],
])("the client deletes a directory that has had no child %s", (_, sweep) => {
  it("if the call is aborted while it is created", async () => {
    const controller = new AbortController();
    const failing = rejection(new Mutex(a.client, "/l/key").acquire({ signal: controller.signal }));
    await serveUntil(a, "createContainer");
    controller.abort();
    await outcomeOf(a, failing);
    expect(tree.children("/l")).toEqual(["key"]);
    await sweep();
    expect(tree.children("/l")).toEqual([]);
  });

  it("if it was predicted and its contender is rejected, and leaves the others to the servers", async () => {
    await afterNewKeys(3);
    const failing = rejection(new Mutex(a.client, "/l/key").acquire());
    await serveUntil(a, "create2");
    await a.session.respondWithError(quotaExceeded);
    await outcomeOf(a, failing);
    await sweep();
    expect(tree.children("/l").sort()).toEqual(["earlier-0", "earlier-1", "earlier-2"]);
  });
});
