import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { type Client, connect, type ShutdownOptions } from "@quorate/core";
import { setEnabled } from "@quorate/inspector/parts";
import { ServiceRegistry, weighted } from "@quorate/registry";
import { createDispatcher } from "@quorate/registry/undici";
import { Agent, type Dispatcher, request } from "undici";
import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { refusingPort } from "../support/network/refusing-port.ts";
import { certificateFor } from "../support/security/certificates.ts";
import type { Actor, Actors } from "./support/actors.ts";
import { startJavaPeer } from "./support/java.ts";
import { missing } from "./support/peers.ts";

const address = "127.0.0.1";
const discovery = "spring.cloud.zookeeper.discovery";
const basePath = `/spring-discovery-${randomUUID()}`;
/** All sessions use one server, so each reads the writes that the others have completed. */
const zookeeper = inject("zookeeper").connectString.split(",")[0] as string;

const httpServers: Server[] = [];
let directory: string;
let jvm: Actors;
let client: Client;
let registry: ServiceRegistry;

function startSpring(name: string, properties: Record<string, string | number> = {}): Promise<Actor> {
  const all = { "spring.application.name": name, [`${discovery}.root`]: basePath, ...properties };
  return jvm.actor(name, zookeeper, ...Object.entries(all).map(([key, value]) => `--${key}=${value}`));
}

/** Starts and registers a Node.js instance that responds with its id. */
async function startNode(name: string, id: string, payload: object = {}, owner = registry) {
  const server = createServer((_, response) => void response.end(id));
  httpServers.push(server);
  await once(server.listen(0, address), "listening");
  const { port } = server.address() as AddressInfo;
  return { server, registration: await owner.register({ name, id, address, port, payload }) };
}

async function get(name: string, dispatcher: Dispatcher): Promise<string> {
  return (await request(`http://${name}.service/`, { dispatcher })).body.text();
}

/** The sorted responses to four calls through Spring's load balancer. */
async function fourCalls(caller: Actor, name: string): Promise<string[]> {
  return (await Promise.all(Array.from({ length: 4 }, () => caller.call("get", name)))).map(String).sort();
}

/** Calls continuously from before `change` until after it, and returns the distinct responses and errors. */
async function outcomesDuring(call: () => Promise<unknown>, change: () => Promise<unknown>): Promise<unknown[]> {
  const outcomes = new Set([await call()]);
  const changed = change().then(() => true);
  changed.catch(() => {});
  for (let remaining = 4; remaining > 0; ) {
    if (await Promise.race([changed, setTimeout(50, false)])) remaining--;
    outcomes.add(await call().catch(String));
  }
  return [...outcomes];
}

/** Replaces the only instance of a service just after Spring has cached it, which is the worst moment. */
async function rollingRestart(caller: Actor, name: string, options: ShutdownOptions = {}): Promise<unknown[]> {
  await using owner = await connect(zookeeper);
  const { server } = await startNode(name, "old", {}, new ServiceRegistry(owner, { basePath, springCloud: true }));
  return await outcomesDuring(
    () => caller.call("get", name),
    async () => {
      await startNode(name, "new");
      await owner.shutdown({ ...options, httpServers: [server] });
    },
  );
}

async function setStatus(instance: URL, status: string): Promise<void> {
  const { statusCode, body } = await request(new URL("/actuator/serviceregistry", instance), {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ status }),
  });
  await body.dump();
  expect(statusCode).toBe(200);
}

describe.skipIf(missing("Spring Cloud Zookeeper") !== undefined)("Spring Cloud Zookeeper's discovery", () => {
  let defaults: Actor;
  let tuned: Actor;

  beforeAll(async () => {
    client = await connect(zookeeper);
    registry = new ServiceRegistry(client, { basePath, springCloud: true });
    directory = await mkdtemp(join(tmpdir(), "quorate-spring-"));
    // With a hosts file, the JVM sends no DNS queries.
    const hosts = join(directory, "hosts");
    await writeFile(hosts, `${address} localhost ${hostname()}\n`);
    jvm = await startJavaPeer("spring-discovery", ["-Xmx256m", `-Djdk.net.hosts.file=${hosts}`]);
    defaults = await startSpring("defaults");
    tuned = await startSpring("tuned", {
      "spring.cloud.loadbalancer.cache.ttl": "1s",
      "spring.cloud.loadbalancer.zone": "eu",
      [`${discovery}.metadata.zone`]: "eu",
      [`${discovery}.metadata.weight`]: 3,
    });
  }, 300_000);

  afterAll(async () => {
    for (const server of httpServers) server.close();
    await client?.close();
    await jvm?.[Symbol.asyncDispose]();
    await rm(directory, { recursive: true, force: true });
  });

  describe("Spring calls Node.js", () => {
    test("DiscoveryClient lists instances with non-string payloads that were registered without springCloud", async () => {
      await using plain = new ServiceRegistry(client, { basePath });
      const payloads = [undefined, null, {}, { zone: "eu", nested: { list: [1, { a: null }] } }, [1, 2], 5, true];
      for (const [id, payload] of payloads.entries()) await plain.register({ name: "plain", id: `${id}`, payload });
      expect(await defaults.call("instances", "plain")).toEqual(
        Object.fromEntries(payloads.map((_, id) => [id, { uri: "", port: 0, metadata: {} }])),
      );
    });

    test("DiscoveryClient returns the URI, and the payload as metadata, with springCloud", async () => {
      const name = "listed";
      const payload = { zone: "eu", weight: 3, tags: ["a"] };
      await registry.register({ name, id: "plain", address: "a", port: 1, payload });
      await registry.register({ name, id: "both", address: "b", port: 1, sslPort: 2 });
      await registry.register({ name, id: "tls", address: "c", sslPort: 2 });
      await registry.register({ name, id: "ipv6", address: "fd00::1", port: 1 });
      expect(await defaults.call("instances", name)).toEqual({
        plain: { uri: "http://a:1", port: 1, metadata: { zone: "eu", weight: "3" } },
        both: { uri: "https://b:2", port: 2, metadata: {} },
        tls: { uri: "https://c:2", port: 2, metadata: {} },
        ipv6: { uri: "http://[fd00::1]:1", port: 1, metadata: {} },
      });
      await using service = await registry.discover(name, { filter: { zone: "eu" } });
      expect(service.pick()).toMatchObject({ id: "plain", payload });
    });

    test("the default load balancer skips an instance while it is drained", async () => {
      const { registration } = await startNode("orders", "a");
      await startNode("orders", "b");
      await registration.update({ enabled: false });
      expect(await fourCalls(tuned, "orders")).toEqual(["b", "b", "b", "b"]);
      expect(await tuned.call("instances", "orders")).toHaveProperty("a.metadata.instance_status", "OUT_OF_SERVICE");
      await registration.update({ enabled: true });
      await eventually(async () => expect(await fourCalls(tuned, "orders")).toEqual(["a", "a", "b", "b"]));
    });

    test.for([{ name: { en: "Orders" } }, { id: [7] }])(
      "DiscoveryClient fails for a whole service with the payload %j, which register() rejects",
      async (fields) => {
        const name = `unreadable-${Object.keys(fields).join()}`;
        const { instance } = await registry.register({
          name,
          id: "a",
          address,
          port: 1,
          payload: { id: 7, name: true },
        });
        expect(await defaults.call("instances", name)).toHaveProperty("a");
        const entry = JSON.parse(Buffer.from((await client.get(instance.path)).data ?? []).toString());
        const other = { ...entry, id: "b", payload: { ...entry.payload, ...fields } };
        await client.create(`${basePath}/${name}/b`, JSON.stringify(other));
        await expect(defaults.call("instances", name)).rejects.toThrow("UndeclaredThrowableException");
        await expect(registry.register({ name, address, payload: fields })).rejects.toMatchObject({
          code: "INVALID_ARGUMENT",
        });
      },
    );

    test("the default load balancer returns to an instance that is enabled with its drained payload", async () => {
      const { registration } = await startNode("returning", "a");
      await startNode("returning", "b");
      await registration.update({ enabled: false });
      await using service = await registry.discover<object>("returning");
      await registration.update({ ...service.instances.find(({ id }) => id === "a"), enabled: true });
      expect(await fourCalls(tuned, "returning")).toEqual(["a", "a", "b", "b"]);
    });

    test("the default load balancer finds a service whose directory has a drain record", async () => {
      const { registration } = await startNode("recorded", "a");
      await startNode("recorded", "b");
      await setEnabled(client, registration.instance.path, false, {}, {});
      expect((await client.get(`${basePath}/recorded`)).stat.dataLength).toBeGreaterThan(0);
      expect(await fourCalls(tuned, "recorded")).toEqual(["b", "b", "b", "b"]);
      await setEnabled(client, registration.instance.path, true, {}, {});
      await eventually(async () => expect(await fourCalls(tuned, "recorded")).toEqual(["a", "a", "b", "b"]));
    });

    test("a custom ServiceInstanceListSupplier follows zones and weights, and ignores a drain", async () => {
      const { registration } = await startNode("zoned", "heavy", { zone: "eu", weight: 3 });
      await startNode("zoned", "light", { zone: "eu", weight: 1 });
      await startNode("zoned", "far", { zone: "us", weight: 3 });
      expect(await fourCalls(tuned, "zoned")).toEqual(["heavy", "heavy", "heavy", "light"]);
      await registration.update({ enabled: false });
      expect(await fourCalls(tuned, "zoned")).toContain("heavy");
      await registration.close();
      expect(await fourCalls(tuned, "zoned")).toEqual(["light", "light", "light", "light"]);
    });
  });

  describe("Node.js calls Spring", { timeout: 180_000 }, () => {
    test("the zone filter and weighted() find a Spring instance's values in payload.metadata", async () => {
      await startNode("tuned", "far", { zone: "us", weight: 0 });
      await using near = await registry.discover("tuned", { filter: { zone: "eu" } });
      expect(near.eligible).toMatchObject([{ payload: { metadata: { zone: "eu", weight: "3" } } }]);
      const strategy = weighted(({ payload }) => Number((payload as { metadata: { weight: string } }).metadata.weight));
      await using dispatcher = createDispatcher(registry, { strategy });
      for (let i = 0; i < 8; i++) expect(await get("tuned", dispatcher)).toBe("spring");
    });

    test("pick() skips an instance while its actuator marks it OUT_OF_SERVICE", async () => {
      await using service = await registry.discover("defaults");
      const url = service.resolve(await eventually(() => service.pick()));
      await setStatus(url, "OUT_OF_SERVICE");
      await eventually(() => expect(service.instances).toMatchObject([{ enabled: false }]));
      expect(service.pick()).toBeUndefined();
      await setStatus(url, "up");
      await eventually(() => expect(service.pick()).toBeDefined());
    });

    test("the dispatcher uses TLS for an http URL if Spring registers its TLS port as both ports", async () => {
      // Spring needs the number before it listens, so this reserves it on another loopback address.
      await using reserved = await refusingPort();
      const { port } = reserved;
      const { cert, key } = await certificateFor("secure.service");
      await using _spring = await startSpring("secure", {
        "server.address": "127.0.0.3",
        "server.port": port,
        "server.ssl.certificate": cert,
        "server.ssl.certificate-private-key": key,
        [`${discovery}.instance-ssl-port`]: port,
      });
      await using service = await registry.discover("secure");
      expect(service.instances).toMatchObject([{ port, sslPort: port }]);
      await using dispatcher = createDispatcher(registry, { dispatcher: new Agent({ connect: { ca: cert } }) });
      expect(await get("secure", dispatcher)).toBe("spring");
    });
  });

  // Spring's cache expires in real time, so these tests wait concurrently.
  describe.concurrent("a rolling restart", { timeout: 180_000 }, () => {
    test("the default shutdown() loses no call from Spring with a cache.ttl of 1s", async () => {
      expect(await rollingRestart(tuned, "short-cache")).toEqual(["old", "new"]);
    });

    test("a shutdown() of 40 s loses no call from Spring with its default cache", async () => {
      const options = { minDurationMs: 40_000, timeoutMs: 60_000 };
      expect(await rollingRestart(defaults, "long-drain", options)).toEqual(["old", "new"]);
    });

    test("the dispatcher loses no call to a Spring instance that its actuator drains before it stops", async () => {
      await using spring = await startSpring("stopping");
      await using service = await registry.discover("stopping");
      await using dispatcher = createDispatcher(registry);
      const url = service.resolve(await eventually(() => service.pick()));
      let inFlight: Promise<string> | undefined;
      const outcomes = await outcomesDuring(
        () => (inFlight = get("stopping", dispatcher)),
        async () => {
          await startNode("stopping", "new");
          await setStatus(url, "OUT_OF_SERVICE");
          await eventually(() => expect(service.eligible).toMatchObject([{ id: "new" }]));
          await inFlight;
          await spring.call("close");
        },
      );
      expect(outcomes).toEqual(["spring", "new"]);
    });
  });
});
