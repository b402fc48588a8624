// Uses each package on an embedded server, and prints whether it works on this runtime ("yes") or throws UNSUPPORTED
// ("no"). Any other error fails the program, as does a leaked handle that keeps the process alive.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { NestFactory } from "@nestjs/core";
import {
  AggregationTemporality,
  InMemoryMetricExporter,
  MeterProvider,
  PeriodicExportingMetricReader,
} from "@opentelemetry/sdk-metrics";
import { ConfigWatcher } from "@quorate/config";
import { connect } from "@quorate/core";
import { createInspector } from "@quorate/inspector";
import { LeaderLatch } from "@quorate/leader";
import { Group } from "@quorate/liveness";
import { Mutex } from "@quorate/lock";
import { native } from "@quorate/native";
import { currentLease, QuorateModule, WithLock } from "@quorate/nestjs";
import { QuorateInstrumentation } from "@quorate/otel";
import { ServiceRegistry } from "@quorate/registry";
import { DubboRegistry } from "@quorate/registry/dubbo";
import { createDispatcher } from "@quorate/registry/undici";
import { Schedule } from "@quorate/schedule";
import { Shards } from "@quorate/shards";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { fetch as undiciFetch } from "undici";

let current = "start";
setTimeout(() => {
  console.error(`hangs in: ${current}`);
  process.exit(1);
}, 120_000).unref();

const server = await EmbeddedServer.start();
const client = await connect(server.connectString);
const http = createServer((_, response) => response.end("served"));
await new Promise((resolve) => void http.listen(0, "127.0.0.1", resolve));

const parts = {
  async "@quorate/core"() {
    const { stat } = await client.create("/a/b", "one", { parents: true });
    const watch = client.watch("/a/b");
    await watch.ready;
    await client.transaction().check("/a/b", stat.version).set("/a/b", "two").commit();
    for await (const event of watch) {
      assert.equal(event.type, "dataChanged");
      break;
    }
    server.dropConnections();
    assert.equal(Buffer.from((await client.get("/a/b")).data).toString(), "two");
  },
  async "@quorate/core, TLS"() {
    const { CA: ca, KEY: key, CERT: cert } = process.env;
    const secure = await EmbeddedServer.start({ tls: { key, cert } });
    const trusting = await connect(secure.connectString, { tls: { ca } });
    await trusting.create("/a");
    await trusting.close();
    await assert.rejects(connect(secure.connectString, { tls: true, connectTimeoutMs: 1_000 }));
    await secure.close();
  },
  async "@quorate/lock"() {
    const other = await connect(server.connectString);
    const lease = await new Mutex(client, "/lock").acquire();
    const waiting = new Mutex(other, "/lock").acquire();
    lease.assertHeld();
    await lease.release();
    const next = await waiting;
    assert.ok(next.fencingToken > lease.fencingToken);
    const lost = new Promise((resolve) => {
      next.signal.addEventListener("abort", resolve);
    });
    server.expireSession(other.session.id);
    await lost;
    assert.throws(() => next.assertHeld(), { code: "LEASE_LOST" });
    await other.close();
  },
  async "@quorate/leader"() {
    await new LeaderLatch(client, "/leader").run((term) => term.assertHeld());
  },
  async "@quorate/shards"() {
    const leaving = new AbortController();
    const tokens = [];
    const body = ({ fencingToken }) => tokens.push(fencingToken) === 2 && leaving.abort();
    await new Shards(client, "/shards", { count: 2 }).run(body, { signal: leaving.signal });
    assert.ok(tokens.length === 2 && tokens.every((token) => token > 0n));
  },
  async "@quorate/liveness"() {
    const member = await new Group(client, "/group").join("a");
    assert.ok(member.isPresent);
    await member[Symbol.asyncDispose]();
  },
  async "@quorate/config"() {
    await client.create("/config", JSON.stringify({ size: 1 }));
    const config = await ConfigWatcher.open(client, "/config");
    await config.edit(({ size }) => ({ size: size + 1 }));
    assert.deepEqual(config.value, { size: 2 });
    await config[Symbol.asyncDispose]();
  },
  async "@quorate/sync"() {
    const queue = new Queue(client, "/queue");
    await queue.put("work");
    const item = await queue.take();
    assert.equal(item.value, "work");
    await item.ack();
  },
  async "@quorate/schedule"() {
    const schedule = new Schedule(client, "/schedule", { every: "100ms" });
    const stop = new AbortController();
    await schedule.run(() => stop.abort(), { signal: stop.signal });
    const [fire] = await schedule.history();
    assert.equal(fire.outcome, "done");
  },
  async "@quorate/inspector"() {
    const inspector = await createInspector(client);
    const web = createServer(inspector.handle);
    await new Promise((resolve) => void web.listen(0, "127.0.0.1", resolve));
    const address = `http://127.0.0.1:${web.address().port}/`;
    assert.match(await (await fetch(address)).text(), /<title>Quorate/);
    const updates = (await fetch(`${address}updates`)).body.getReader();
    assert.match(Buffer.from((await updates.read()).value).toString(), /^event: settings\n/);
    await inspector.close();
    while (!(await updates.read()).done);
    web.close();
  },
  async "@quorate/registry"() {
    const registry = new ServiceRegistry(client);
    await registry.register({ name: "orders", address: "127.0.0.1", port: http.address().port });
    const orders = await registry.discover("orders");
    assert.equal(await orders.run(async (instance) => (await fetch(orders.resolve(instance))).text()), "served");
    await orders[Symbol.asyncDispose]();
  },
  async "@quorate/registry/dubbo"() {
    const dubbo = new DubboRegistry(client);
    await dubbo.register({ name: "demo.Greeter", address: "127.0.0.1", port: 20880 });
    assert.equal((await dubbo.discover("demo.Greeter")).pick().port, 20880);
    await dubbo.close();
  },
  async "@quorate/registry/undici"() {
    if (process.versions.deno !== undefined) globalThis.fetch = undiciFetch;
    const dispatcher = createDispatcher(new ServiceRegistry(client));
    assert.equal(await (await fetch("http://orders.service/", { dispatcher })).text(), "served");
    await dispatcher.close();
  },
  async "@quorate/otel"() {
    const exporter = new InMemoryMetricExporter(AggregationTemporality.CUMULATIVE);
    const provider = new MeterProvider({ readers: [new PeriodicExportingMetricReader({ exporter })] });
    const instrumentation = new QuorateInstrumentation();
    instrumentation.setMeterProvider(provider);
    await new Mutex(client, "/measured").run(() => {});
    await provider.forceFlush();
    const [{ metrics }] = exporter.getMetrics()[0].scopeMetrics;
    const waits = metrics.find(({ descriptor }) => descriptor.name === "quorate.lease.wait.duration");
    assert.equal(waits.dataPoints[0].value.count, 1);
    instrumentation.disable();
    await provider.shutdown();
  },
  async "@quorate/nestjs"() {
    class Orders {
      async confirm() {
        return currentLease().fencingToken;
      }
    }
    // JavaScript has no syntax for these decorators.
    const method = Object.getOwnPropertyDescriptor(Orders.prototype, "confirm");
    Object.defineProperty(
      Orders.prototype,
      "confirm",
      Reflect.decorate([WithLock("/nest")], Orders.prototype, "confirm", method),
    );
    const imports = [QuorateModule.forRoot({ servers: server.connectString })];
    const app = await NestFactory.createApplicationContext({ module: Orders, imports }, { logger: false });
    assert.ok((await app.get(Orders).confirm()) > 0n);
    await app.close();
  },
  async "@quorate/testing"() {
    await client.create("/lost");
    server.failNext({ op: "setData", when: "after" });
    await assert.rejects(client.set("/lost", "applied"), { outcome: "unknown" });
    await server.restart();
    assert.equal(Buffer.from((await client.get("/lost")).data).toString(), "applied");
  },
  async "@quorate/native"() {
    const through = await connect(server.connectString, { driver: native() });
    await through.create("/native", "data");
    await through.close();
  },
};

const outcomes = {};
for (const [part, use] of Object.entries(parts)) {
  current = part;
  try {
    await use();
    outcomes[part] = "yes";
  } catch (error) {
    if (error.code !== "UNSUPPORTED") throw error;
    outcomes[part] = "no";
  }
}

current = "end";
await client.close();
await server.close();
http.closeAllConnections();
http.close();
console.log(JSON.stringify(outcomes));
