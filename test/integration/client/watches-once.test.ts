import { type Client, connect } from "@quorate/core";
import { watchOnce } from "@quorate/core/internal";
import { afterEach, beforeEach, expect, inject, test } from "vitest";
import { observing } from "../../support/client/observing.ts";
import { follow } from "../../support/client/watching.ts";
import { eventually } from "../../support/eventually.ts";
import type { Proxy } from "../../support/network/proxies.ts";
import { ask, proxyTo } from "../../support/network/wire.ts";
import { ownPath } from "../../support/servers/own-path.ts";

const server = inject("zookeeper").members[0] as string;

let proxy: Proxy;
let client: Client;
let other: Client;
let path: string;
let fired: string[];

beforeEach(async () => {
  proxy = await proxyTo(server);
  client = await connect(proxy.connectString);
  other = await connect(server, observing);
  path = await ownPath(other);
  fired = [];
});

afterEach(async () => {
  await client.close();
  await other.close();
  await proxy.close();
});

function once(kind: "data" | "exists" | "children", where = path) {
  return watchOnce(client.session, { kind, path: where }, ({ type }) => fired.push(`${kind} ${type}`));
}

test("watchOnce() reports only the first change", async () => {
  const shots = (["data", "exists", "children"] as const).map((kind) => once(kind));
  await Promise.all(shots.map(({ reply }) => reply));
  await other.create(`${path}/a`);
  await eventually(() => fired.length === 1);
  await other.set(path, "1");
  await eventually(() => fired.length === 3);
  await other.delete(path, { recursive: true });
  await client.sync("/");
  await client.exists("/");
  expect(fired).toEqual(["children childrenChanged", "data dataChanged", "exists dataChanged"]);
});

test("cancel() removes a one-shot watch from the server", async () => {
  const { reply, cancel } = once("exists", `${path}/awaited`);
  expect(await reply).toBeUndefined();
  const isWatched = async (): Promise<boolean> => (await ask(server, "wchp")).includes(path);
  expect(await isWatched()).toBe(true);
  cancel();
  await eventually(async () => !(await isWatched()));
  await other.create(`${path}/awaited`);
  await client.exists("/");
  expect(fired).toEqual([]);
});

test("watchOnce() reports a change made while the client was disconnected", async () => {
  await once("exists").reply;
  proxy.mode = "refuse";
  proxy.cut();
  await eventually(() => client.state === "suspended");
  await other.set(path, "1");
  proxy.mode = "pass";
  await eventually(() => fired.length === 1);
  expect(fired).toEqual(["exists dataChanged"]);
});

test.each(["node", "recursive"] as const)(
  "watchOnce() and a %s watch on the same path both receive all their events",
  async (mode) => {
    const before = once("children");
    await before.reply;
    const watch = client.watch(path, { mode });
    const seen = follow(watch);
    const seenSet = async (nth: string): Promise<void> => {
      await other.set(path, nth);
      await eventually(() => seen.filter((event) => event === `dataChanged ${path}`).length === Number(nth));
    };
    await watch.ready;
    const [data, list] = [once("data"), once("children")];
    await Promise.all([data.reply, list.reply]);
    // One at a time, because the one-shot fallback may merge two changes into one event.
    for (const value of ["1", "2", "3"]) await seenSet(value);
    await other.create(`${path}/a`);
    await eventually(() => fired.length === 3);
    expect([...fired].sort()).toEqual(["children childrenChanged", "children childrenChanged", "data dataChanged"]);
    await seenSet("4");
    once("data").cancel();
    await seenSet("5");
  },
);

test("watchOnce() that relies on a persistent watch reports a change made while disconnected", async () => {
  const watch = client.watch(path, { mode: "recursive" });
  await watch.ready;
  await Promise.all([once("data").reply, once("children").reply, once("exists", path).reply]);
  proxy.mode = "refuse";
  proxy.cut();
  await eventually(() => client.state === "suspended");
  await other.create(`${path}/a`);
  proxy.mode = "pass";
  await eventually(() => fired.length === 1);
  await other.set(path, "1");
  await eventually(() => fired.length === 3);
  expect([...fired].sort()).toEqual(["children childrenChanged", "data dataChanged", "exists dataChanged"]);
});

test("watchOnce() still fires after the persistent watch that it relied on is closed", async () => {
  const watch = client.watch(path);
  await once("data").reply;
  await watch.close();
  await other.set(path, "1");
  await eventually(() => fired.length === 1);
  await eventually(async () => !(await ask(server, "wchp")).includes(path));
});
