import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtemp, readdir, readFile, readlink, rm, writeFile } from "node:fs/promises";
import { createServer, type Http2Session, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { type Client, connect } from "@quorate/core";
import { DubboRegistry } from "@quorate/registry/dubbo";
import { createDispatcher } from "@quorate/registry/undici";
import { request } from "undici";
import { afterAll, beforeAll, beforeEach, describe, expect, inject, test } from "vitest";
import { Inspection } from "../../packages/inspector/src/inspection/inspection.ts";
import { PortReservation } from "../../packages/testing/src/ensemble/free-ports.ts";
import { eventually } from "../support/eventually.ts";
import { ownPath } from "../support/servers/own-path.ts";
import type { Actor, Actors } from "./support/actors.ts";
import { startJavaPeer } from "./support/java.ts";
import { missing } from "./support/peers.ts";

/**
 * 127.0.0.1 as one number, which Java and Node.js both accept. Given `localhost` or an address that starts with `127.`,
 * Dubbo listens on all interfaces, and connects to the machine's external address.
 */
const loopback = "2130706433";
const greeter = "demo.Greeter";
const other = "demo.Other";
const echo = "demo.Echo";

/** Each object holds properties of Dubbo's class with that name, such as `ApplicationConfig`. */
interface Settings {
  readonly application?: object;
  readonly protocols?: readonly object[];
  readonly services?: readonly object[];
  readonly reference?: object;
}

const ports = new PortReservation();
let home: string;
let server: string;
let java: Actors;
let client: Client;
let basePath: string;

describe.skipIf(missing("Apache Dubbo") !== undefined)("Apache Dubbo", () => {
  beforeAll(async () => {
    home = await mkdtemp(join(tmpdir(), "quorate-dubbo-"));
    await writeFile(join(home, "hosts"), `127.0.0.1 localhost ${hostname()}\n`);
    java = await startJavaPeer("dubbo", [
      "-Xmx256m",
      `-Duser.home=${home}`,
      `-DDUBBO_IP_TO_BIND=${loopback}`,
      // Dubbo must neither query DNS nor probe the machine's interfaces.
      `-Djdk.net.hosts.file=${home}/hosts`,
      "-Ddubbo.network.interface.ignored=.*",
      "-Djava.net.preferIPv4Stack=true",
      "-Ddubbo.application.logger=slf4j",
      "-Ddubbo.service.shutdown.wait=100",
    ]);
    // On one member, each side reads the other's writes without a sync.
    server = String(inject("zookeeper").members[0]);
    client = await connect(server, { sessionTimeoutMs: 60_000 });
  });

  beforeEach(async () => {
    basePath = await ownPath(client);
  });

  afterAll(async () => {
    await client?.close();
    await java?.[Symbol.asyncDispose]();
    await ports[Symbol.asyncDispose]();
    await rm(home, { recursive: true, force: true });
  });

  test("the dispatcher calls the requested group and version of a Java provider with two protocols", async () => {
    const [binary, tri] = await ports.take(2);
    const variants = ["blue", "green"].flatMap((group) => ["1.0.0", "2.0.0"].map((version) => ({ group, version })));
    await using _ = await start({
      protocols: [
        { name: "dubbo", port: binary },
        { name: "tri", port: tri },
      ],
      services: variants.map((each) => ({ ...each, interface: greeter, label: `${each.group} ${each.version}` })),
    });

    for (const { group, version } of variants) {
      await using dubbo = new DubboRegistry(client, { basePath, group, version });
      const all = await dubbo.discover(greeter, { protocol: "*" });
      await expect.poll(() => new Set(all.instances.map(({ port }) => port))).toEqual(new Set([binary, tri]));
      await using dispatcher = createDispatcher(dubbo);
      for (let i = 0; i < 5; i++) {
        expect(await hello(`${greeter}.service`, { dispatcher })).toBe(`${group} ${version}`);
      }
    }
  });

  test("discovery by application finds a Java provider that has local metadata and no interface layout", async () => {
    const [port] = await ports.take(1);
    await using _ = await start({
      application: { registerMode: "instance" },
      protocols: [{ name: "tri", port }],
      services: [{ interface: greeter, label: "java" }],
    });
    await using dubbo = new DubboRegistry(client, { basePath, group: "*", version: "*" });

    for (const service of [
      await dubbo.discover(greeter, { by: "application" }),
      await dubbo.discoverApplication("orders", { protocol: "tri" }),
    ]) {
      const instance = await eventually(() => service.pick());
      expect(await hello(`${instance.address}:${instance.port}`)).toBe("java");
    }
    expect((await dubbo.discover(greeter)).instances).toEqual([]);
  });

  test("discover() by application returns each interface's own port if a protocol has two", async () => {
    const [first, second] = await ports.take(2);
    const served = [
      { name: greeter, id: "first", port: first },
      { name: other, id: "second", port: second },
    ];
    await using _ = await start({
      application: { registerMode: "instance", metadataType: "remote" },
      protocols: served.map(({ id, port }) => ({ name: "dubbo", id, port })),
      services: served.map(({ name, id }) => ({ interface: name, protocolIds: id, label: id })),
    });
    await using dubbo = new DubboRegistry(client, { basePath });

    for (const { name, port } of served) {
      const service = await dubbo.discover(name, { by: "application" });
      const instance = await eventually(() => service.pick());
      expect(instance.port).toBe(port);
    }
  });

  test("the inspector's Enable brings a Java consumer back, also after the provider has rewritten its entry", async () => {
    const [first, second] = await ports.take(2);
    const provide = (label: string, port: number | undefined): Promise<Actor> =>
      start({
        protocols: [{ name: "dubbo", port }],
        services: [greeter, other].map((name) => ({ interface: name, label, warmup: 1 })),
      });
    await using _ = await provide("a", first);
    await using provider = await provide("b", second);
    await using consumer = await consume(greeter);
    await using inspection = await Inspection.open(client, { path: basePath, allowChanges: true });
    const path = `${basePath}/orders/${loopback}:${second}`;
    const drainAndEnable = async (): Promise<void> => {
      await inspection.change({ do: "set-enabled", path, enabled: false });
      await untilCalled(consumer, ["a"]);
      await inspection.change({ do: "set-enabled", path, enabled: true });
      await untilCalled(consumer, ["a", "b"]);
    };
    await untilCalled(consumer, ["a", "b"]);

    await drainAndEnable();
    await drainAndEnable();
    const { stat } = await client.get(path);
    await provider.call("offline", other);
    await eventually(async () => (await client.get(path)).stat.mzxid > stat.mzxid);
    await drainAndEnable();
  });

  test("a Java consumer loses no call while a Node.js provider stops with the manual's minDurationMs", async () => {
    const page = await readFile(new URL("../../docs/recipes/dubbo.md", import.meta.url), "utf8");
    const minDurationMs = Number(/minDurationMs: ([\d_]+)/.exec(page)?.[1]?.replaceAll("_", ""));
    await using old = await provideEcho("old");
    await using consumer = await consume(echo);
    await untilCalled(consumer, ["old"]);
    // A consumer that has just applied a change delays the next one the longest.
    await using _ = await provideEcho("new");
    await untilCalled(consumer, ["new", "old"]);

    let isDrained = false;
    const keepCalling = async (): Promise<void> => {
      while (!isDrained) await consumer.call("call", 1);
    };
    await Promise.all([old.client.drain({ minDurationMs }).finally(() => (isDrained = true)), keepCalling()]);

    // Dubbo skips a provider that has disconnected, so only calls before the close show whether the drain was too short.
    expect(await consumer.call("call", 40)).toEqual(["new"]);
    await old[Symbol.asyncDispose]();
    expect(await consumer.call("call", 40)).toEqual(["new"]);
  });
});

/** Starts a Java application below the test's root, and checks that the JVM listens only on loopback. */
async function start(settings: Settings): Promise<Actor> {
  const application = { name: "orders", qosEnable: false, enableFileCache: false, ...settings.application };
  const registry = { group: basePath.slice(1), timeout: 60_000 };
  const actor = await java.actor(randomUUID(), server, JSON.stringify({ ...settings, application, registry }));
  if (process.platform === "linux") {
    const addresses = await listeningAddresses(Number(await actor.call("pid")));
    expect(addresses.length).toBeGreaterThanOrEqual(settings.protocols?.length ?? 0);
    expect(addresses.filter((address) => !address.startsWith("0100007F:"))).toEqual([]);
  }
  return actor;
}

/** The addresses of a process's listening sockets, in the kernel's hexadecimal notation. */
async function listeningAddresses(pid: number): Promise<string[]> {
  const descriptors = await readdir(`/proc/${pid}/fd`);
  const files = await Promise.all(descriptors.map((fd) => readlink(`/proc/${pid}/fd/${fd}`).catch(() => "")));
  // The JVM uses only IPv4.
  return (await readFile("/proc/net/tcp", "utf8"))
    .split("\n")
    .map((line) => line.trim().split(/\s+/))
    .filter((fields) => fields[3] === "0A" && files.includes(`socket:[${fields[9]}]`))
    .map((fields) => String(fields[1]));
}

/** Starts a Java consumer without retries, which would hide lost calls. */
function consume(name: string): Promise<Actor> {
  const reference = { interface: name, check: false, retries: 0, timeout: 60_000 };
  return start({ application: { name: "shop" }, reference });
}

/** Waits until the consumer's calls reach exactly these providers. */
function untilCalled(consumer: Actor, labels: readonly string[]): Promise<void> {
  return expect.poll(() => consumer.call("call", 40), { interval: 200 }).toEqual(labels);
}

async function hello(host: string, options = {}): Promise<unknown> {
  const { body } = await request(`http://${host}/${greeter}/hello`, {
    ...options,
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(["Ada"]),
  });
  return body.json();
}

/** Registers a minimal gRPC server that responds with its label. Disposing it cuts the calls in flight. */
async function provideEcho(label: string): Promise<AsyncDisposable & { readonly client: Client }> {
  // A gRPC frame with a `google.protobuf.StringValue`.
  const response = Buffer.concat([Buffer.of(0, 0, 0, 0, label.length + 2, 10, label.length), Buffer.from(label)]);
  const respond = (stream: ServerHttp2Stream): void => {
    if (stream.destroyed) return;
    stream.respond({ ":status": 200, "content-type": "application/grpc+proto" }, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" })).end(response);
  };
  const sessions: Http2Session[] = [];
  const grpc = createServer()
    .on("session", (session) => sessions.push(session))
    // The delay limits the CPU time of a consumer that calls without a pause.
    .on("stream", (stream) => setTimeout(respond, 20, stream.on("error", () => {}).resume()));
  await once(grpc.listen(0, "127.0.0.1"), "listening");
  const { port } = grpc.address() as AddressInfo;
  const own = await connect(server, { sessionTimeoutMs: 60_000 });
  const dubbo = new DubboRegistry(own, { basePath, application: "echo", protocol: "tri" });
  await dubbo.register({ name: echo, address: loopback, port, methods: ["echo"], warmUpMs: 1 });
  return {
    client: own,
    async [Symbol.asyncDispose]() {
      grpc.close();
      for (const session of sessions) session.destroy();
      await own.shutdown({ minDurationMs: 0 });
    },
  };
}
