import { type Client, connect } from "@quorate/core";
import { watchOnce } from "@quorate/core/internal";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { faultFree, startEnsemble } from "../support/servers/ensembles.ts";
import { eventsOf, statesOf } from "./support/recorders.ts";
import { Routes } from "./support/routes.ts";
import { allCaughtUp, memberOf } from "./support/server-view.ts";

const watches = 10_000;
/** Long enough that the paths together exceed the servers' request limit of 1 MB. */
const root = `/${"w".repeat(120)}`;
const paths: readonly string[] = Array.from({ length: watches }, (_, index) => `${root}/${index}`);

let ensemble: ZooKeeperEnsemble;
let routes: Routes;
let client: Client;
let observer: Client;

beforeAll(async () => {
  ensemble = await startEnsemble({ ...faultFree, config: { maxSessionTimeout: 60_000 } });
});

beforeEach(async () => {
  routes = await Routes.open(ensemble);
  // A long session has a long response timeout, so a busy server causes no unplanned reconnect.
  client = await connect(routes.connectString, { sessionTimeoutMs: 40_000, retry: false });
  observer = await connect(ensemble.connectString, { sessionTimeoutMs: 40_000 });
  expect(observer.session.negotiatedTimeoutMs).toBe(40_000);
  await observer.create(root);
  await changeAll((transaction, path) => transaction.create(path, "0"), paths);
});

afterEach(async () => {
  await client.close();
  await observer.delete(root, { recursive: true });
  await observer.close();
  await routes.close();
});

afterAll(async () => {
  await ensemble?.close();
});

/** Applies a change to each path as the observer, in transactions of 1,000. */
async function changeAll(
  change: (transaction: ReturnType<Client["transaction"]>, path: string) => unknown,
  changed: readonly string[],
): Promise<void> {
  for (let start = 0; start < changed.length; start += 1000) {
    const transaction = observer.transaction();
    for (const path of changed.slice(start, start + 1000)) change(transaction, path);
    await transaction.commit();
  }
}

/** The number of watches on the client's member, across all clients. Child watches are not counted. */
async function watchesAtServer(): Promise<number> {
  const reported = await ensemble.fourLetter(await memberOf(ensemble, client), "wchs");
  return Number(/^Total watches:(\d+)$/m.exec(reported)?.[1]);
}

/**
 * Disconnects the client while `during` runs. Returns how often it connected afterwards, and the bytes that it sent. The
 * proxies' count of connections can be higher, because the client dials a second server while the first is slow.
 */
async function whileDisconnected(
  during: () => Promise<void>,
): Promise<{ readonly connections: number; readonly bytes: number }> {
  const { id } = client.session;
  routes.mode = "refuse";
  routes.cut();
  await eventually(() => client.state === "suspended");
  await during();
  await allCaughtUp(ensemble);
  const bytesBefore = routes.requestBytes;
  const states = statesOf(client);
  routes.mode = "pass";
  await eventually(() => client.state === "connected");
  // This sync completes after all watches are rearmed.
  await client.sync(root);
  expect(client.session.id).toBe(id);
  const connections = states.filter((state) => state === "connected").length;
  return { connections, bytes: routes.requestBytes - bytesBefore };
}

test("10,000 one-shot watches survive a reconnect and report the changes that they missed", async () => {
  const events: string[] = [];
  const missing = paths.map((path) => `${path}-missing`);
  const read = (kind: "data" | "exists" | "children", path: string): Promise<unknown> =>
    watchOnce(client.session, { kind, path }, ({ type }) => events.push(`${type} ${path}`)).reply;
  await Promise.all([
    ...paths.slice(0, 4000).map((path) => read("data", path)),
    ...paths.slice(4000, 8000).map((path) => read("children", path)),
    ...missing.slice(0, 2000).map((path) => read("exists", path)),
  ]);
  expect(await watchesAtServer()).toBe(6000);

  const expected: string[] = [];
  const { connections, bytes } = await whileDisconnected(async () => {
    await changeAll((transaction, path) => transaction.set(path, "1"), paths.slice(0, 500));
    await changeAll((transaction, path) => transaction.delete(path), paths.slice(3500, 4500));
    await changeAll((transaction, path) => transaction.create(`${path}/child`), paths.slice(7000, 7500));
    await changeAll((transaction, path) => transaction.create(path), missing.slice(0, 500));
    expected.push(...paths.slice(0, 500).map((path) => `dataChanged ${path}`));
    expected.push(...paths.slice(3500, 4500).map((path) => `deleted ${path}`));
    expected.push(...paths.slice(7000, 7500).map((path) => `childrenChanged ${path}`));
    expected.push(...missing.slice(0, 500).map((path) => `created ${path}`));
  });
  expect(connections).toBe(1);
  expect(bytes).toBeGreaterThan(1024 * 1024);
  await eventually(() => events.length >= expected.length);
  expect([...events].sort()).toEqual(expected.sort());
  expect(await watchesAtServer()).toBe(6000 - 500 - 500 - 500);

  // All other watches are still set, and each reports its next change once.
  events.length = 0;
  await changeAll((transaction, path) => transaction.set(path, "2"), paths.slice(500, 3500));
  await changeAll((transaction, path) => transaction.delete(path), paths.slice(4500, 7000));
  await changeAll((transaction, path) => transaction.create(`${path}/child`), paths.slice(7500, 8000));
  await changeAll((transaction, path) => transaction.create(path), missing.slice(500, 2000));
  await eventually(() => events.length >= watches - expected.length);
  await client.sync(root);
  await client.exists(root);
  expect(new Set(events).size).toBe(watches - expected.length);
  expect(events).toHaveLength(watches - expected.length);
  expect(await watchesAtServer()).toBe(0);
});

test("10,000 persistent watches survive a reconnect, emit one resync each, and report later changes once", async () => {
  const all = paths.map((path) => client.watch(path));
  const events = all.map(eventsOf);
  await Promise.all(all.map(({ ready }) => ready));
  expect(await watchesAtServer()).toBe(watches);

  const { connections, bytes } = await whileDisconnected(() =>
    changeAll((transaction, path) => transaction.set(path, "1"), paths.slice(0, 1000)),
  );
  expect(connections).toBe(1);
  expect(bytes).toBeGreaterThan(1024 * 1024);
  await eventually(() => all.every((watch) => watch.current));
  expect(events.every((reported) => reported.length === 1)).toBe(true);
  expect(await watchesAtServer()).toBe(watches);

  await changeAll((transaction, path) => transaction.set(path, "2"), paths);
  await eventually(() => events.every((reported) => reported.length >= 2));
  await client.sync(root);
  await client.exists(root);
  expect(events).toEqual(paths.map((path) => [`resync ${path}`, `dataChanged ${path}`]));

  await Promise.all(all.map((watch) => watch.close()));
  await eventually(async () => (await watchesAtServer()) === 0);
});
