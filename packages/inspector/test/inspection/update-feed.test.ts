import { expect, test } from "vitest";
import { UpdateFeed } from "../../src/inspection/update-feed.ts";
import type { GroupItem } from "../../src/view.ts";

function group(path: string, count: number): GroupItem {
  const participant = { path, id: "me", sinceMs: 0, session: "0x1" };
  return { kind: "group", path, members: Array.from({ length: count }, () => participant) };
}

test("a slow subscriber gets the latest state of each item, and the removed items", async () => {
  const feed = new UpdateFeed(
    () => [],
    () => {},
  );
  feed.publish([group("/a", 1)], []);
  const updates = feed.subscribe(undefined);
  expect((await updates.next()).value).toMatchObject({ anew: true, put: [{ path: "/a" }], complete: false });
  for (let count = 2; count < 100; count++) feed.publish([group("/a", count), group("/b", 1)], []);
  feed.publish([], [group("/b", 1)]);
  feed.setStatus({ complete: true });
  const { value } = await updates.next();
  expect(value).toMatchObject({ complete: true, gone: [{ kind: "group", path: "/b" }] });
  expect(value?.put).toEqual([group("/a", 99)]);
  expect(value).not.toHaveProperty("anew");
  feed.end();
  expect(await updates.next()).toEqual({ done: true, value: undefined });
});

test("a subscriber that falls too far behind gets a full snapshot", async () => {
  const feed = new UpdateFeed(
    () => [],
    () => {},
  );
  const updates = feed.subscribe(undefined);
  await updates.next();
  for (let index = 0; index < 20_000; index++) feed.publish([group(`/${index}`, 1)], []);
  for (let index = 1; index < 20_000; index++) feed.publish([], [group(`/${index}`, 1)]);
  expect((await updates.next()).value).toMatchObject({ anew: true, put: [{ path: "/0" }], gone: [] });
  await updates.return?.();
});

test("UpdateFeed counts its subscribers and passes an error on to them", async () => {
  const counts: number[] = [];
  const feed = new UpdateFeed(
    () => [],
    (count) => counts.push(count),
  );
  const stop = new AbortController();
  const [one, two] = [feed.subscribe(stop.signal), feed.subscribe(undefined)];
  await Promise.all([one.next(), two.next()]);
  stop.abort();
  expect(await one.next()).toMatchObject({ done: true });
  const next = two.next();
  feed.end(new Error("refused"));
  await expect(next).rejects.toThrow("refused");
  expect(counts).toEqual([1, 2, 1, 0]);
});
