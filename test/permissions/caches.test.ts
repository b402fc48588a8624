import { creatorAcl, openAcl } from "@quorate/core";
import { expect, test, vi } from "vitest";
import { eventually } from "../support/eventually.ts";
import { identities } from "./support/identities.ts";

const scene = identities();

test.each([["node"], ["children"], ["tree"]] as const)(
  "a %s cache keeps a znode's last data and is stale while it has no read permission",
  async (mode) => {
    const { alice, bob, path } = scene;
    const at = `${path}/a`;
    await alice.create(at, "1", { acl: openAcl });
    await using cache = await bob.cache(mode === "node" ? at : path, { mode });
    const text = () => Buffer.from(cache.get(at)?.data ?? []).toString();
    expect([text(), cache.stale, cache.unreadable]).toEqual(["1", false, []]);

    await alice.setAcl(at, creatorAcl);
    await alice.set(at, "2");
    await eventually(() => cache.stale);
    expect([text(), cache.get(at)?.unreadable, cache.unreadable]).toEqual(["1", true, [at]]);

    await alice.setAcl(at, openAcl);
    await eventually(() => !cache.stale);
    expect([text(), cache.get(at)?.unreadable, cache.unreadable]).toEqual(["2", undefined, []]);

    await alice.setAcl(at, creatorAcl);
    // Up to 3.8.3, an unreadable znode is known to be unchanged until it is written.
    await alice.set(at, "3");
    await eventually(() => cache.stale);
    await alice.delete(at);
    await eventually(() => cache.get(at) === undefined);
    expect([cache.stale, cache.unreadable]).toEqual([false, []]);
  },
);

test("a cache omits a znode that was never readable, lists it as unreadable, and loads it when permitted", async () => {
  const { alice, bob, path } = scene;
  await alice.create(`${path}/a`, null, { acl: openAcl });
  await alice.create(`${path}/a/closed`, "1");
  await alice.create(`${path}/a/closed/below`, "1");
  await using cache = await bob.cache(path);
  expect([cache.size, cache.unreadable, cache.stale]).toEqual([2, [`${path}/a/closed`], false]);
  await alice.create(`${path}/a/later`, "1");
  await eventually(() => cache.unreadable.length === 2);
  await alice.setAcl(`${path}/a/closed/below`, openAcl);
  await alice.setAcl(`${path}/a/closed`, openAcl);
  await eventually(() => cache.get(`${path}/a/closed/below`) !== undefined);
  expect([cache.size, cache.unreadable]).toEqual([4, [`${path}/a/later`]]);
});

test.each([["node"], ["children"], ["tree"]] as const)(
  "a %s cache with unreadable: true includes znodes that it cannot read",
  async (mode) => {
    const { alice, bob, path } = scene;
    const at = `${path}/a`;
    await using cache = await bob.cache(mode === "node" ? at : path, { mode, unreadable: true });
    await alice.create(at, "1");
    await eventually(() => cache.get(at) !== undefined);
    expect(cache.get(at)).toMatchObject({ data: null, unreadable: true, stat: { czxid: -1n } });
    expect(cache.stale).toBe(false);
    await alice.delete(at);
    await eventually(() => cache.get(at) === undefined);
  },
);

test("a children cache notices an unreadable child that has replaced a cached one between two polls", async () => {
  const { alice, bob, path } = scene;
  const fill = alice.transaction();
  for (let i = 0; i < 3_000; i++) fill.create(`${path}/${i}`, null, { acl: openAcl });
  await fill.commit();
  await using cache = await bob.cache(path, { mode: "children", unreadable: true });
  // Polling single znodes would reach the last one only after hundreds of polls.
  const [last] = [...cache.entries()].at(-1) as [string, unknown];
  await alice.setAcl(last, creatorAcl);
  await alice.transaction().delete(last).create(`${path}/new`, null).commit();
  await eventually(() => cache.get(`${path}/new`)?.unreadable === true && cache.get(last) === undefined);
});

test("a children cache becomes stale when its root can no longer be listed, and recovers", async () => {
  const { alice, bob, path } = scene;
  await alice.create(`${path}/a`, null, { acl: openAcl });
  await using cache = await bob.cache(path, { mode: "children" });
  await alice.setAcl(path, creatorAcl);
  await eventually(() => cache.stale);
  expect(cache.unreadable).toEqual([path]);
  await alice.setAcl(path, openAcl);
  await eventually(() => !cache.stale);
});

test("a children cache notices without a poll that its only unreadable child has returned", async () => {
  const { alice, bob, path } = scene;
  await alice.create(`${path}/a`);
  await using cache = await bob.cache(path, { mode: "children", unreadable: true });
  // Stops the polls.
  vi.clearAllTimers();
  await alice.delete(`${path}/a`);
  await eventually(() => cache.size === 0);
  await alice.create(`${path}/a`);
  await eventually(() => cache.size === 1);
});
