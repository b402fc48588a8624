import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { openClient } from "../../../../test/support/fake/open-client.ts";
import { rejection, trackSettled } from "../../../../test/support/fake/turns.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => {
  expect(vi.getTimerCount()).toBe(0);
  vi.useRealTimers();
});

it("watch() applies the chroot, and yields resync after a reconnect and after a new session", async () => {
  const { client, driver } = await openClient({ servers: "zk/app" });
  const watch = client.watch("/a");
  expect(driver.session.log).toEqual(["addWatch /app/a"]);
  await driver.session.respond({ err: 0 });
  const events = watch[Symbol.asyncIterator]();
  await driver.session.fireWatch("created", "/app/a");
  expect((await events.next()).value).toMatchObject({ type: "created", path: "/a" });
  await driver.session.disconnect();
  await driver.session.connect();
  expect((await events.next()).value).toEqual({ type: "resync", path: "/a" });
  await driver.session.expire();
  await driver.session.connect();
  expect(driver.session.log).toEqual(["addWatch /app/a"]);
  await driver.session.respond({ err: 0 });
  expect((await events.next()).value).toEqual({ type: "resync", path: "/a" });
  const waiting = trackSettled(events.next());
  await client.close();
  expect(await waiting.promise).toEqual({ done: true, value: undefined });
});

it("watch() yields resync when a read-only session moves to the quorum and gets a new id", async () => {
  const { client, driver } = await openClient({ info: { readOnly: true } });
  const watch = client.watch("/a");
  await driver.session.respond({ err: 0 });
  await watch.ready;
  const events = watch[Symbol.asyncIterator]();
  const { id } = client.session;
  await driver.session.disconnect();
  await driver.session.connect({ readOnly: false, sessionId: id + 1n });
  expect(client.session.id).toBe(id + 1n);
  expect((await events.next()).value).toEqual({ type: "resync", path: "/a" });
  await driver.session.fireWatch("created", "/a");
  expect((await events.next()).value).toMatchObject({ type: "created", path: "/a" });
  await client.close();
});

it("watch() and cache() reject an invalid path, and fail on a closed client", async () => {
  const { client, driver } = await openClient();
  expect(() => client.watch("a")).toThrow(/must start with/);
  expect(await rejection(client.cache("a"))).toMatchObject({ code: "INVALID_ARGUMENT", op: "cache" });
  await client.close();
  const watch = client.watch("/a");
  expect(await rejection(watch.ready)).toMatchObject({ code: "CLOSED" });
  expect(await rejection(client.cache("/a"))).toMatchObject({ code: "CLOSED" });
  expect(driver.session.log).toEqual([]);
});

it("watch() uses inherited options", async () => {
  const { client, driver } = await openClient();
  const stop = new AbortController();
  const watch = client.watch("/a", Object.create({ signal: stop.signal, mode: "recursive" }));
  await driver.session.respond({ err: 0 });
  await driver.session.fireWatch("created", "/a/b");
  const events = watch[Symbol.asyncIterator]();
  expect((await events.next()).value).toMatchObject({ path: "/a/b" });
  stop.abort();
  expect((await events.next()).done).toBe(true);
  await client.close();
});
