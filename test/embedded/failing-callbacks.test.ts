import { ConfigCollection, ConfigWatcher } from "@quorate/config";
import { type Client, connect, type Logger, type RandomSource, systemRandom } from "@quorate/core";
import { EphemeralNode } from "@quorate/liveness";
import { Mutex } from "@quorate/lock";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { afterEach, describe, expect, test, vi } from "vitest";
import { eventually } from "../support/eventually.ts";
import { zookeeperForFile } from "../support/zookeeper.ts";

let server: EmbeddedServer;
const clients: Client[] = [];
const failure = new Error("from a callback");

zookeeperForFile((zookeeper) => {
  server = zookeeper.server;
});

afterEach(async () => {
  await Promise.all(clients.splice(0).map((client) => client.close()));
});

async function open(options: { readonly logger?: Logger; readonly random?: RandomSource } = {}): Promise<Client> {
  const client = await connect(server.connectString, options);
  clients.push(client);
  return client;
}

function fails(): never {
  throw failure;
}

/** The two ways in which an application's callback can fail. */
const failing: readonly (readonly [how: string, callback: () => never])[] = [
  ["throws", fails],
  ["rejects", (async () => fails()) as unknown as () => never],
];

describe.each(failing)("a callback that %s", (_, callback) => {
  const broken: Logger = { debug: callback, info: callback, warn: callback, error: callback };

  test("as a logger does not stop the client from connecting, opening a new session or closing", async () => {
    const client = await open({ logger: broken });
    const before = client.session.id;
    server.expireSession(before);
    await eventually(() => client.state === "connected" && client.session.id !== before);
    await client.create(`/by-a-broken-logger-${systemRandom.uuid()}`);
    await client.close();
    expect(await client.closed).toBeUndefined();
  });

  test("as onRevoke is logged, and the lock stays held until it is released", async () => {
    const error = vi.fn();
    const client = await open({ logger: { ...broken, error } });
    const mutex = new Mutex(client, `/revoked-${systemRandom.uuid()}`);
    const lease = await mutex.acquire({ onRevoke: callback });
    expect(await mutex.revoke()).toBe(true);
    await eventually(() => error.mock.calls.length > 0);
    expect(error).toHaveBeenCalledWith(expect.any(String), { error: failure });
    lease.assertHeld();
    await lease.release();
    expect(await mutex.holder()).toBeUndefined();
  });

  test("as a health check counts as unhealthy, and is called again", async () => {
    const client = await open();
    let isBroken = true;
    const check = (): boolean => (isBroken ? callback() : true);
    const path = `/checked-${systemRandom.uuid()}`;
    await using node = await EphemeralNode.keep(client, path, null, { healthCheck: { check, intervalMs: 5 } });
    expect(node.state).toMatchObject({ kind: "absent", reason: "unhealthy" });
    isBroken = false;
    await eventually(() => node.isPresent);
    expect(await client.exists(path)).toBeDefined();
  });

  test("as a schema keeps the last valid value until the next valid one arrives", async () => {
    const client = await open();
    const path = `/configuration-${systemRandom.uuid()}`;
    await client.create(path, "1");
    const validate = (value: unknown): { value: unknown } => (value === 2 ? callback() : { value });
    const schema = { "~standard": { version: 1, vendor: "test", validate } } as const;
    await using config = await ConfigWatcher.open(client, path, { schema });
    await client.set(path, "2");
    await eventually(() => config.invalid !== undefined);
    expect(config.value).toBe(1);
    await client.set(path, "3");
    await eventually(() => config.value === 3);
  });

  test("as the schema of a collection keeps a child's last valid value until the next valid one arrives", async () => {
    const client = await open();
    const path = `/collection-${systemRandom.uuid()}`;
    await client.create(`${path}/a`, "1", { parents: true });
    const validate = (value: unknown): { value: unknown } => (value === 2 ? callback() : { value });
    const schema = { "~standard": { version: 1, vendor: "test", validate } } as const;
    await using collection = await ConfigCollection.open(client, path, { schema });
    await client.set(`${path}/a`, "2");
    await eventually(() => collection.invalid.has("a"));
    expect(collection.get("a")).toBe(1);
    await client.set(`${path}/a`, "3");
    await eventually(() => collection.get("a") === 3);
  });

  test("as the with option of ack() makes ack() reject, and the item stays claimed", async () => {
    const client = await open();
    const queue = new Queue(client, `/queue-${systemRandom.uuid()}`);
    await queue.put("work");
    const item = await queue.take();
    await expect(item.ack({ with: callback })).rejects.toBe(failure);
    item.assertHeld();
    await item.ack();
    expect(await queue.size()).toBe(0);
  });
});

test("a random source that throws is logged, and systemRandom is used instead", async () => {
  const error = vi.fn();
  const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error };
  const client = await open({ random: { float: fails, uuid: fails }, logger });
  const before = client.session.id;
  server.expireSession(before);
  await eventually(() => client.state === "connected" && client.session.id !== before);
  const lease = await new Mutex(client, `/random-${systemRandom.uuid()}`).acquire();
  await lease.release();
  expect(error).toHaveBeenCalledWith("random.uuid() failed: from a callback", { error: failure });
});
