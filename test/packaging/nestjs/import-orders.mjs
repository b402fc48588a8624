// Starts and closes an application for each order of four imports, with forRoot() and with forRootAsync(). Prints the
// events of each application as JSON. Argument: servers.
import { EventEmitter, once } from "node:events";
import { Global, Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { Client } from "@quorate/core";
import { QuorateModule, RunAsLeader, WithLock } from "@quorate/nestjs";

const options = { servers: process.argv[2], shutdownTimeoutMs: 120_000, sessionTimeoutMs: 40_000 };
const configurations = {
  forRoot: () => QuorateModule.forRoot(options),
  forRootAsync: () => QuorateModule.forRootAsync({ inject: ["options"], useFactory: (given) => given }),
};

/** The events of the current application. */
let events;
const progress = new EventEmitter();

function record(event) {
  events.push(event);
  progress.emit(event);
}

class Worker {
  async lead(term) {
    record("job starts");
    await term.ended;
    record("job ends");
  }

  underLock(callback) {
    return callback();
  }
}
decorate(Worker, "lead", RunAsLeader("/leader"));
decorate(Worker, "underLock", WithLock("/lock", { reentrant: false }));

function decorate({ prototype }, key, decorator) {
  const descriptor = Object.getOwnPropertyDescriptor(prototype, key);
  decorator(prototype, key, descriptor);
  Object.defineProperty(prototype, key, descriptor);
}

class Hooks {
  onApplicationBootstrap() {
    record("onApplicationBootstrap");
  }

  onModuleDestroy() {
    record("onModuleDestroy");
  }

  beforeApplicationShutdown() {
    record("beforeApplicationShutdown");
  }

  onApplicationShutdown() {
    record("onApplicationShutdown");
  }
}

// NestJS 12.8 orders global modules by their dependencies. forRootAsync() injects from one, and the other injects the client.
class Settings extends Hooks {}
Module({ providers: [{ provide: "options", useValue: options }], exports: ["options"] })(Settings);
Global()(Settings);

class Audit extends Hooks {}
Module({ providers: [{ provide: "audit", inject: [Client], useFactory: () => ({}) }] })(Audit);
Global()(Audit);

class Nested extends Hooks {}
Module({})(Nested);

class Feature extends Hooks {}
Module({ imports: [Nested], providers: [Worker] })(Feature);

async function eventsOf(imports) {
  events = [];
  class Root extends Hooks {}
  Module({ imports })(Root);
  const jobStarted = once(progress, "job starts");
  const app = await NestFactory.createApplicationContext(Root, { logger: ["error"] });
  await jobStarted;
  const client = app.get(Client);
  void client.closed.then(() => record("client closes"));

  const lockAcquired = once(progress, "lock acquired");
  const call = app.get(Worker).underLock(async () => {
    progress.emit("lock acquired");
    await once(progress, "beforeApplicationShutdown");
    // The hooks are synchronous, so this round trip outlasts all of them unless the module waits for the method.
    await client.sync("/");
    record("locked method ends");
  });
  await lockAcquired;
  await Promise.all([call, app.close("SIGTERM")]);
  return events;
}

function permutations(items) {
  if (items.length === 0) return [[]];
  return items.flatMap((first) => {
    const others = items.filter((item) => item !== first);
    return permutations(others).map((rest) => [first, ...rest]);
  });
}

const applications = {};
for (const [method, configure] of Object.entries(configurations)) {
  const modules = { [method]: configure(), Settings, Audit, Feature };
  for (const names of permutations(Object.keys(modules))) {
    applications[names.join(", ")] = await eventsOf(names.map((name) => modules[name]));
  }
}
console.log(JSON.stringify(applications));
