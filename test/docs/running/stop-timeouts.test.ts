/** Reads the figures of a shutdown's timetable from the manual, and measures each one in virtual time. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { Client, connect, wireDriver } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Mutex } from "@quorate/lock";
import { QuorateModule } from "@quorate/nestjs";
import { Schedule } from "@quorate/schedule";
import { Shards } from "@quorate/shards";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { describe, expect, onTestFinished, test } from "vitest";
import { trackFileWrite } from "../../../packages/core/src/runtime/file-writes.ts";
import { sleep } from "../../support/sleep.ts";
import { inVirtualTime } from "../../sweep/support/virtual-time.ts";

const read = (page: string): string => readFileSync(`docs/${page}.md`, "utf8").replace(/\[(.*?)\]\(.*?\)/g, "$1");
const figure = (text: string, pattern: RegExp): number => Number(pattern.exec(text)?.[1]?.replace(/[_,]/g, ""));

const section = /## The timetable([^#]*)/.exec(read("concepts/shutdown"))?.[1] ?? "";
const shutdownPage = read("concepts/shutdown");
const timetable = (section.match(/^\|.*/gm) ?? []).slice(2).map((line) => {
  const [, limit = "", what, , raise = ""] = line.split("|").map((cell) => cell.trim());
  return {
    name: `shutdown() waits for ${what}`,
    seconds: figure(limit, /^(\d+) s$/),
    option: "timeoutMs",
    marginSeconds: figure(raise, /(\d+) s more/) || 0,
    factor: raise.startsWith("twice") ? 2 : 1,
  };
});
const otherStops = [
  ["drain() waits for jobs, leaders and shards", figure(shutdownPage, /times out after (\d+) s/), "timeoutMs"],
  ["close() waits for a server to end the session", figure(shutdownPage, /up to (\d+) s for a server/), "timeoutMs"],
  [
    "the NestJS module waits for jobs, leaders, shards and locks",
    figure(read("operating/nestjs"), /`shutdownTimeoutMs`, (\d+) s by default/),
    "shutdownTimeoutMs",
  ],
] as const;
const rows = [
  ...timetable,
  ...otherStops.map(([name, seconds, option]) => ({ name, seconds, option, marginSeconds: 0, factor: 1 })),
];

type Options = Readonly<Record<string, number>>;
type Run = (client: Client, work: () => Promise<never>, options: Options) => Promise<unknown>;
/** Sets up work that hangs, stops it, and returns the length of the wait in seconds. */
type Wait = (server: EmbeddedServer, options: Options) => Promise<number>;

const hang = (): Promise<never> => new Promise(() => {});

async function queueWithItem(client: Client): Promise<Queue<number>> {
  const queue = new Queue<number>(client, "/work");
  await queue.put(1);
  return queue;
}

const leader: Run = (client, work, options) => new LeaderLatch(client, "/work", options).run(work);
const shard: Run = (client, work, options) => new Shards(client, "/work", { count: 1, ...options }).run(work);
const scheduledRun: Run = (client, work) => new Schedule(client, "/work", { every: "1s" }).run(work);
const job: Run = async (client, work) => (await queueWithItem(client)).run(work);
const takenItem: Run = async (client, work) => (await queueWithItem(client)).take().then(work);
const lock: Run = (client, work) => new Mutex(client, "/work").run(work);
const loops = [job, scheduledRun, leader, shard];

/** Resolves when the callback has started. By default, only the timeout of the stop limits that callback. */
function start(run: Run, client: Client, options: Options = {}): Promise<void> {
  return new Promise((resolve, reject) => {
    run(client, () => (resolve(), hang()), options).catch(reject);
  });
}

const clients: Client[] = [];

async function open({ connectString, transport }: EmbeddedServer): Promise<Client> {
  const client = await connect(connectString, { driver: wireDriver({ transport }) });
  clients.push(client);
  return client;
}

async function secondsUntil(end: Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await end;
  return (performance.now() - startedAt) / 1_000;
}

async function expectWait(wait: Wait, options: Options, seconds: number): Promise<void> {
  let server: EmbeddedServer;
  const play = async (): Promise<void> => {
    server = await EmbeddedServer.start({ listen: false });
    const waited = await wait(server, options);
    await Promise.all(clients.splice(0).map((client) => client.close()));
    expect(waited).toBeCloseTo(seconds, 0);
  };
  await inVirtualTime({ play, describePending: () => "the stop", stop: () => void server.close() });
}

function stopping(method: "drain" | "shutdown", run: Run): Wait {
  return async (server, options) => {
    const client = await open(server);
    await start(run, client);
    return secondsUntil(client[method](options));
  };
}

function handover(run: Run, stop: (client: Client) => Promise<void>): Wait {
  return async (server, options) => {
    const [previous, next] = [await open(server), await open(server)];
    await start(run, previous, options);
    void stop(previous);
    return secondsUntil(start(run, next));
  };
}

function inNest(run: Run): Wait {
  return async ({ connectString: servers, transport }, options) => {
    // oxlint-disable-next-line typescript/no-extraneous-class -- a module of Nest
    class App {}
    Module({ imports: [QuorateModule.forRoot({ servers, driver: wireDriver({ transport }), ...options })] })(App);
    const app = await NestFactory.createApplicationContext(App, { logger: false });
    await start(run, app.get(Client));
    const close: (signal: string) => Promise<void> = app.close.bind(app);
    return secondsUntil(close("SIGTERM"));
  };
}

const waits: Readonly<Record<string, readonly Wait[]>> = {
  "drain() waits for jobs, leaders and shards": loops.map((run) => stopping("drain", run)),
  "shutdown() waits for jobs, leaders and shards": loops.map((run) => stopping("shutdown", run)),
  "shutdown() waits for younger locks and taken items": [lock, takenItem].map((run) => async (server, options) => {
    const client = await open(server);
    const lifelong = await new Mutex(client, "/lifelong").acquire();
    await sleep(60_000);
    await start(run, client);
    const stopped = client.shutdown(options);
    const seconds = await secondsUntil(once(lifelong.signal, "abort"));
    await stopped;
    return seconds;
  }),
  "shutdown() waits for HTTP requests": [
    async (server, options) => {
      const client = await open(server);
      // Like a server with a hung request, this one closes only when its connections are cut.
      const http = createServer();
      const cut = new Promise<void>((resolve) => (http.closeAllConnections = resolve));
      return secondsUntil(client.shutdown({ ...options, httpServers: [{ server: http, close: () => cut }] }));
    },
  ],
  "shutdown() waits for holders before the close hooks": [
    async (server, options) => {
      const client = await open(server);
      await start(
        (_, work) => new Mutex(client, "/work").run(({ signal }) => (signal.throwIfAborted(), work())),
        client,
      );
      const http = createServer();
      const hook = new Promise<void>((resolve) => {
        const close = () => new Promise((closed) => http.close(closed)).then(() => resolve());
        void client.shutdown({ ...options, httpServers: [{ server: http, close }] });
      });
      const seconds = await secondsUntil(hook);
      await client.shutdown();
      return seconds;
    },
  ],
  "shutdown() waits for close hooks, locks and taken items": [lock, takenItem].map((run) => stopping("shutdown", run)),
  "shutdown() waits for all of its steps": [
    async (server, options) => {
      const client = await open(server);
      const lease = await new Mutex(client, "/work").acquire();
      lease.signal.addEventListener("abort", () => server.freeze());
      return secondsUntil(client.shutdown(options));
    },
  ],
  "close() waits for a server to end the session": [
    async (server, options) => {
      const client = await open(server);
      server.freeze();
      return secondsUntil(client.close(options));
    },
  ],
  "the NestJS module waits for jobs, leaders, shards and locks": [...loops, lock].map(inNest),
};

test("the manual lists exactly the waits that are measured", () => {
  expect(rows.map(({ name }) => name).sort()).toEqual(Object.keys(waits).sort());
});

describe.for(rows.map((row) => [row.name, row] as const))(
  "%s",
  ([name, { seconds, option, marginSeconds, factor }]) => {
    test(`for ${seconds} s by default`, async () => {
      for (const wait of waits[name] ?? []) await expectWait(wait, {}, seconds);
    });

    test(`for twice as long if ${option} is raised as the manual says`, async () => {
      const options = { [option]: (2 * seconds * factor + marginSeconds) * 1_000 };
      // The advice also covers a holder that has never read its signal, for which the hooks wait a second less.
      const spareSeconds = name.endsWith("before the close hooks") ? 1 : 0;
      for (const wait of waits[name] ?? []) await expectWait(wait, options, 2 * seconds + spareSeconds);
    });
  },
);

test("the example's timeout gives a leader and a shard the time that it states", async () => {
  const timeoutMs = figure(section, /timeoutMs: ([\d_]+)/);
  for (const run of [leader, shard]) {
    const wait = handover(run, (client) => client.shutdown({ timeoutMs }));
    await expectWait(wait, {}, figure(section, /step of up to\s(\d+) s/));
  }
});

test("close() waits for the stated time if the write of a snapshot file hangs", async () => {
  void trackFileWrite(new Promise((resolve) => onTestFinished(() => resolve())));
  const wait: Wait = async (server) => secondsUntil((await open(server)).close());
  await expectWait(wait, {}, figure(shutdownPage, /(\d+) s for snapshot files/));
});

test.for([
  ["recipes/leader", /gives the callback (\d+) s/, "shutdown() waits for jobs"],
  ["recipes/shards", /gives the callback (\d+) s/, "shutdown() waits for jobs"],
  ["concepts/shutdown", /(\d+) s for `shutdown\(\)`/, "shutdown() waits for all"],
  ["concepts/shutdown", /^\| `timeoutMs` +\| (\d+),000/m, "shutdown() waits for all"],
] as const)("%s.md agrees with the timetable in %s", ([page, pattern, row]) => {
  expect(figure(read(page), pattern)).toBe(rows.find(({ name }) => name.startsWith(row))?.seconds);
});
