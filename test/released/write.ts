/**
 * Writes the data that `data.test.ts` opens. When a release changes a stored format, run this from an otherwise
 * unchanged checkout of that release: `npx tsx --conditions=@quorate/source test/released/write.ts <directory>`
 */
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { argv } from "node:process";
import { setTimeout as pause } from "node:timers/promises";
import { ConfigTree, ConfigWatcher } from "@quorate/config";
import { connect } from "@quorate/core";
import { setEnabled } from "@quorate/inspector/parts";
import { Semaphore } from "@quorate/lock";
import { ServiceRegistry, type ServiceType } from "@quorate/registry";
import { Schedule } from "@quorate/schedule";
import { Shards } from "@quorate/shards";
import {
  AtomicCounter,
  Barrier,
  CountDownLatch,
  DoubleBarrier,
  IdGenerator,
  Queue,
  SharedValue,
  WorkerId,
} from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import * as z from "zod";

const directory = argv[2] ?? "test/released/data/format-8";
await mkdir(directory, { recursive: true });

// The clocks are set years back, so that the stored times are in the past on every machine.
Object.defineProperty(performance, "timeOrigin", { value: Date.UTC(2025, 0, 6) });
Date.now = () => Math.floor(performance.timeOrigin + performance.now());

await using server = await EmbeddedServer.start();
await using client = await connect(server.connectString);

const jobs = new Queue<string>(client, "/queues/jobs", { maxAttempts: 3 });
await jobs.put("urgent", { priority: 5 });
await jobs.putMany(["first", "second"]);
await jobs.put("due", { delayMs: 10 });
await jobs.put("in ten years", { delayMs: 3_650 * 86_400_000 });
await (await jobs.take()).release();
await jobs.put("poison", { priority: 9 });
await (await jobs.take()).deadLetter();
await pause(20);

await new AtomicCounter(client, "/counters/int64").add(41);
await new AtomicCounter(client, "/counters/int32", { layout: "int32" }).add(-7);
await new AtomicCounter(client, "/counters/text", { layout: "text" }).add(12);
await new SharedValue(client, "/shared/routing").set({ zone: "ü" });

const snapshotFile = join(directory, "config.snapshot");
const options = { default: {}, history: 5, author: "deploy", snapshotFile };
const config = await ConfigWatcher.open(client, "/config/app", options);
await config.set({ poolSize: 4 });
await config.set({ poolSize: 4, name: "ü" });
await config.rollback(0);
await config.close();
const repeated = await ConfigWatcher.open(client, "/config/repeated", { default: {}, history: 3 });
for (const poolSize of [4, 8, 8, 8, 8]) await repeated.set({ poolSize });
await repeated.close();
await client.create("/config/tree", '{"db":{"host":"db1"}}');
await client.create("/config/tree/limits", '{"orders":3}');
const tree = await ConfigTree.open(client, "/config/tree", { snapshotFile: join(directory, "tree.snapshot") });
await tree.close();

await new Semaphore(client, "/limits/exports", { limit: { path: "/limits/size" } }).setLimit(2);

await new Barrier(client, "/barriers/migration").set();
const latch = new CountDownLatch(client, "/latches/shards", { count: 3 });
await latch.countDown({ id: "one" });
await latch.countDown({ id: "two" });
const members = ["a", "b"].map((id) => new DoubleBarrier(client, "/barriers/rounds", { members: 2, id }));
await Promise.all(members.map((member) => member.enter()));
await Promise.all(members.map((member) => member.leave()));

const registry = new ServiceRegistry(client);
const serviceTypes: readonly ServiceType[] = ["DYNAMIC", "DYNAMIC_SEQUENTIAL", "STATIC", "PERMANENT"];
for (const serviceType of serviceTypes) {
  const id = serviceType.toLowerCase();
  await registry.register({ name: "orders", id, address: "10.0.0.1", port: 80, payload: { zone: "a" }, serviceType });
}
const odd = { name: "odd", address: "10.0.0.2", serviceType: "PERMANENT" } as const;
await registry.register({ ...odd, id: "bare" });
await registry.register({ ...odd, id: "list", port: 80, payload: [1, 2] });
await registry.register({ ...odd, id: "text", port: 80, payload: "blue" });
await registry.register({ ...odd, id: "drained", sslPort: 443, enabled: false, uriSpec: "{scheme}://{address}/api" });

// Schedules and shards exist from format 2 on.
const stop = new AbortController();
let runs = 0;
const report = (): void => {
  if (++runs === 2) throw new Error("the second run fails");
  if (runs === 3) stop.abort();
};
await new Schedule(client, "/schedules/report", { every: "1s", id: "old" }).run(report, { signal: stop.signal });
const shards = new Shards(client, "/shards/orders", { count: 4, id: "old" });
shards.run(() => {}).catch(() => {});
while (shards.owned.length < 4) await pause(10);

// Keys, reasons, schedule controls, ids and discovery snapshots exist from format 3 on.
const keyed = new Queue<string>(client, "/queues/keyed", { id: "old" });
await keyed.put("poison", { key: "tenant/1" });
await (await keyed.take()).deadLetter({ reason: "no such tenant: ü" });
await keyed.put("postponed", { key: "tenant/2" });
await (await keyed.take()).release({ delayMs: 10 });
await keyed.put("waiting", { key: "tenant/3" });

const paused = new Schedule(client, "/schedules/paused", { every: "1d", id: "old" });
await paused.trigger();
const stopPaused = new AbortController();
const running = paused.run(() => Promise.reject(new Error("the triggered run fails")), { signal: stopPaused.signal });
while (!(await paused.history()).some(({ outcome }) => outcome === "failed")) await pause(10);
stopPaused.abort();
await running;
await paused.pause();
await paused.trigger();

await new IdGenerator(client, "/ids/orders", { blockSize: 10 }).next();
await WorkerId.acquire(client, "/ids/workers", { count: 2 });

await (await registry.discover("orders", { snapshotFile: join(directory, "orders.snapshot") })).close();

// Reports exist from format 6 on.
const numeric = z.object({ db: z.object({ port: z.number() }) });
await client.create("/config/reported", '{"db":{"port":1}}');
const reporter = await ConfigWatcher.open(client, "/config/reported", { report: { id: "lenient" } });
await ConfigWatcher.open(client, "/config/reported", { schema: numeric, report: { id: "strict" } });
await client.set("/config/reported", '{"db":{"port":"one"}}');
while ((await reporter.instances()).filter(({ state }) => state !== "behind").length < 2) await pause(10);

// Drain records exist from format 7 on.
await setEnabled(client, "/services/odd/drained", false, {}, {});

// The znodes that show a schedule's spec exist from format 7 on.
new Schedule(client, "/schedules/live", { every: "1d", id: "old" }).run(() => {}).catch(() => {});
while ((await client.exists("/schedules/live/state")) === undefined) await pause(10);

const { zxid, znodes } = server.snapshot();
const kept = znodes.filter(({ path }) => !path.startsWith("/zookeeper")).map(({ acl: _open, ...znode }) => znode);
await writeFile(
  join(directory, "znodes.jsonl"),
  [{ zxid }, ...kept].map((line) => `${JSON.stringify(line)}\n`).join(""),
);
