import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { ConfigTree, ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { faultFree, startEnsemble } from "../support/servers/ensembles.ts";

const updates = 10_000;
const sessions = 200;
/** These tests saturate the servers. */
const options = { connectTimeoutMs: 100_000, sessionTimeoutMs: 60_000 };

let ensemble: ZooKeeperEnsemble;
let observer: Client;
let count = 0;

beforeAll(async () => {
  ensemble = await startEnsemble({ ...faultFree, config: { maxSessionTimeout: 60_000 } });
  observer = await connect(ensemble.connectString, options);
});

afterAll(async () => {
  await observer?.close();
  await ensemble?.close();
});

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;

/** The heap in use after a full garbage collection, in bytes. */
function heapUsed(): number {
  collectGarbage();
  return process.memoryUsage().heapUsed;
}

async function storm(write: (n: number) => Promise<unknown>): Promise<void> {
  for (let start = 0; start < updates; start += 200) {
    await Promise.all(Array.from({ length: 200 }, (_, index) => write(start + index + 1)));
  }
}

test("ConfigWatcher delivers the last of 10,000 updates in bounded memory, also to an idle iterator", async () => {
  const path = `/storm-${count++}`;
  const padding = "x".repeat(2_000);
  const data = (n: number): string => JSON.stringify({ n, padding });
  await observer.create(path, data(0));
  await using client = await connect(ensemble.connectString, options);
  await using config = await ConfigWatcher.open(client, path);
  const valueOf = (value: unknown): number => (value as { readonly n: number }).n;
  const asleep = config.watch();
  expect(valueOf((await asleep.next()).value?.value)).toBe(0);
  let newest = 0;
  let seen = 0;
  config.on("change", ({ value }) => {
    const n = valueOf(value);
    expect(n).toBeGreaterThan(newest);
    newest = n;
    seen++;
  });
  const before = heapUsed();
  let most = 0;
  await storm(async (n) => {
    await observer.set(path, data(n));
    if (n % 1_000 === 0) most = Math.max(most, heapUsed() - before);
  });
  await eventually(() => valueOf(config.value) === updates);
  expect(newest).toBe(updates);
  expect(seen).toBeGreaterThan(1);
  expect(valueOf((await asleep.next()).value?.value)).toBe(updates);
  await asleep.return?.();
  // Keeping all updates would take 20 MB for the data alone.
  expect(most).toBeLessThan(10e6);
});

test("ConfigTree converges after 10,000 updates to 50 keys", async () => {
  const root = `/storm-${count++}`;
  const creating = observer.transaction().create(root);
  for (let key = 0; key < 50; key++) creating.create(`${root}/k${key}`, "0");
  await creating.commit();
  await using client = await connect(ensemble.connectString, options);
  await client.sync(root);
  await using tree = await ConfigTree.open(client, root);
  await storm((n) => observer.set(`${root}/k${n % 50}`, String(n)));
  const expected = Object.fromEntries(
    Array.from({ length: 50 }, (_, key) => [`k${key}`, updates - ((updates - key) % 50)]),
  );
  await eventually(() => tree.value["k0"] === updates);
  await eventually(() => {
    expect(tree.value).toEqual(expected);
    return true;
  });
});

test("one change reaches each of 200 ConfigWatcher sessions exactly once", async () => {
  const path = `/storm-${count++}`;
  await observer.create(path, "0");
  const clients: Client[] = [];
  try {
    // On a busy machine, a handshake queued after hundreds of others can take longer than the session timeout.
    while (clients.length < sessions) clients.push(await connect(ensemble.connectString, options));
    const configs = await Promise.all(
      clients.map((client) => ConfigWatcher.open(client, path, { default: -1 as unknown })),
    );
    const received = configs.map(() => 0);
    configs.forEach((config, index) => config.on("change", () => (received[index] = (received[index] ?? 0) + 1)));
    await observer.set(path, "1");
    await eventually(() => configs.every(({ value }) => value === 1));
    expect(received.every((times) => times === 1)).toBe(true);
    expect(configs.some(({ stale }) => stale)).toBe(false);
  } finally {
    await Promise.all(clients.map((client) => client.close()));
  }
});
