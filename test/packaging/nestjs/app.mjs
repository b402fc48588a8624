// A gateway that holds one lease of each kind until after its HTTP server has closed. Arguments: servers, adapter.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { Client } from "@quorate/core";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { QuorateModule } from "@quorate/nestjs";
import { Queue } from "@quorate/sync";

const [servers, adapter] = process.argv.slice(2);

class App {
  async onModuleDestroy() {
    console.log("draining");
    await once(process.stdin, "data");
  }

  onApplicationShutdown() {
    console.log("database closes");
  }
}
Module({ imports: [QuorateModule.forRoot({ servers, shutdownTimeoutMs: 120_000, sessionTimeoutMs: 40_000 })] })(App);

// NestJS 10 warns if it needs over 10 ms to serialize a module, which happens on a busy machine.
const warn = (message, context) => context === "ModuleTokenFactory" || console.error(message);
const logger = { log() {}, warn, error: console.error };

const platform = await import(`@nestjs/platform-${adapter.toLowerCase()}`);
const app = await NestFactory.create(App, new platform[`${adapter}Adapter`](), { logger });
app
  .getHttpAdapter()
  .get("/", (_, reply) => void (reply.raw ?? reply).writeHead(200, { connection: "keep-alive" }).end());
await app.enableShutdownHooks().listen(0, "127.0.0.1");

const client = app.get(Client);
const queue = new Queue(client, "/queue");
await queue.put(1);
const leases = {
  mutex: await new Mutex(client, "/mutex").acquire(),
  semaphore: await new Semaphore(client, "/semaphore", { limit: 2 }).acquire(),
  "write lock": await new ReadWriteLock(client, "/read-write").write.acquire(),
  "multi-lock": await new MultiLock(client, ["/a", "/b"]).acquire(),
  item: await queue.take(),
};
console.log(await app.getUrl());

await once(app.getHttpServer(), "close");
for (const [name, lease] of Object.entries(leases)) {
  await sleep(50);
  lease.assertHeld();
  console.log(name);
  await lease.release();
}
