import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { afterAll, beforeAll, expect, test } from "@jest/globals";
import { ConfigWatcher } from "@quorate/config";
import { type Client, connect, NoNodeError } from "@quorate/core";
import { createInspector } from "@quorate/inspector";
import { LeaderLatch } from "@quorate/leader";
import { Group } from "@quorate/liveness";
import { Mutex } from "@quorate/lock";
import { QuorateInstrumentation } from "@quorate/otel";
import { ServiceRegistry } from "@quorate/registry";
import { createDispatcher } from "@quorate/registry/undici";
import { Schedule } from "@quorate/schedule";
import { Shards } from "@quorate/shards";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { request } from "undici";

let server: EmbeddedServer;
let client: Client;

beforeAll(async () => {
  server = await EmbeddedServer.start();
  client = await connect(server.connectString);
});

afterAll(async () => {
  await client.close();
  expect(server.leaks()).toMatchObject({ sessions: [], ephemerals: [] });
  await server.close();
});

async function listen(http: Server): Promise<number> {
  await once(http.listen(0, "127.0.0.1"), "listening");
  return (http.address() as AddressInfo).port;
}

test("the client writes strings, Buffers and Uint8Arrays, and rejects with its error classes", async () => {
  for (const data of ["a", Buffer.from("a"), new TextEncoder().encode("a"), Uint8Array.of(97)]) {
    const { path } = await client.create("/data/n-", data, { parents: true, mode: "persistent-sequential" });
    expect(Buffer.from((await client.get(path)).data ?? []).toString()).toBe("a");
  }
  await expect(client.get("/missing")).rejects.toThrow(NoNodeError);
});

test("a lease has the symbol that `await using` calls", async () => {
  const lease = await new Mutex(client, "/lock").acquire();
  await lease[Symbol.asyncDispose]();
  expect(await new Mutex(client, "/lock").tryAcquire().then((next) => next?.release().then(() => "free"))).toBe("free");
});

test("Mutex.run() rejects with LEASE_LOST when the session expires", async () => {
  const other = await connect(server.connectString);
  const running = new Mutex(other, "/expiring").run(async (lease) => {
    const lost = once(lease.signal, "abort");
    server.expireSession(other.session.id);
    await lost;
    lease.assertHeld();
  });
  await expect(running).rejects.toMatchObject({ code: "LEASE_LOST" });
  await other.close();
});

test("LeaderLatch.run() calls the callback with a term", async () => {
  expect(await new LeaderLatch(client, "/leader").run((term) => term.fencingToken > 0)).toBe(true);
});

test("Group.join() creates the member's znode", async () => {
  await new Group(client, "/group").join("a");
  expect(await client.children("/group")).toEqual(["a"]);
});

test("Shards.run() starts each shard and resolves on abort", async () => {
  const stop = new AbortController();
  let started = 0;
  await new Shards(client, "/shards", { count: 2 }).run(() => void (++started === 2 && stop.abort()), {
    signal: stop.signal,
  });
  expect(started).toBe(2);
});

test.each([{ every: "100ms" }, { cron: "* * * * * *" }])("Schedule.run() records a run of %j", async (spec) => {
  const schedule = new Schedule(client, `/schedules/${Object.keys(spec).join()}`, spec);
  const stop = new AbortController();
  await schedule.run(() => stop.abort(), { signal: stop.signal });
  expect(await schedule.history()).toMatchObject([{ outcome: "done" }]);
});

test("Queue.take() returns an equal value", async () => {
  const queue = new Queue(client, "/queue");
  await queue.put(structuredClone({ ids: [1, 2] }));
  const item = await queue.take();
  expect(item.value).toStrictEqual({ ids: [1, 2] });
  await item.ack();
});

test.each([
  { codec: "json", text: '{ "name": "a" }' },
  { codec: "yaml", text: "name: a" },
  { codec: "toml", text: 'name = "a"' },
  { codec: "properties", text: "name = a" },
] as const)("ConfigWatcher reads and edits $codec", async ({ codec, text }) => {
  await client.create(`/config.${codec}`, text);
  const config = await ConfigWatcher.open(client, `/config.${codec}`, { codec });
  expect(config.value).toEqual({ name: "a" });
  await config.edit(() => ({ name: "b" }));
  expect(config.value).toEqual({ name: "b" });
  await config.close();
});

test("the dispatcher sends a request to a registered instance", async () => {
  const http = createServer((_, response) => response.end("served"));
  const registry = new ServiceRegistry(client);
  await registry.register({ name: "orders", address: "127.0.0.1", port: await listen(http) });
  const dispatcher = createDispatcher(registry);
  expect(await (await request("http://orders.service/", { dispatcher })).body.text()).toBe("served");
  await dispatcher.close();
  await registry.close();
  http.close();
});

test("the inspector serves its page", async () => {
  const inspector = await createInspector(client);
  const http = createServer(inspector.handle);
  const response = await request(`http://127.0.0.1:${await listen(http)}/`, { reset: true });
  expect(await response.body.text()).toContain("<title>Quorate");
  await inspector.close();
  http.close();
});

test("a lock works while the instrumentation is enabled", async () => {
  const instrumentation = new QuorateInstrumentation();
  expect(await new Mutex(client, "/measured").run(() => "held")).toBe("held");
  instrumentation.disable();
});
