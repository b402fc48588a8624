import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createConnection } from "node:net";
import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, expect, inject, test } from "vitest";
import { CompiledBlocks } from "../docs/compile.ts";
import { codeBlock } from "../docs/documents.ts";
import { eventually } from "../support/eventually.ts";
import { refusingPort } from "../support/network/refusing-port.ts";
import { RunningProcess } from "../support/process/running-process.ts";
import { Consumer } from "./consumer.ts";

const next = "node_modules/next/dist/bin/next";
/** Keeps Next.js off the network. */
const offline = { NEXT_TELEMETRY_DISABLED: "1", NEXT_IGNORE_INCORRECT_LOCKFILE: "1" };

/** A route that takes a lock, and responds with its label, the module's revision and the session's id. */
const route = (label: string): string => `
  import { Mutex } from "@quorate/lock";
  import { revision, zookeeper } from "../../zookeeper.js";

  export async function GET() {
    const client = await zookeeper();
    return new Mutex(client, "/locks/orders").run(() => new Response(["${label}", revision, client.session.id].join(" ")));
  }`;

const flagsRoute = `
  import { flags } from "../../flags.js";
  import { zookeeper } from "../../zookeeper.js";

  export const GET = async () => Response.json(await flags(await zookeeper()));`;

/**
 * Starts background work as the manual describes. The leader's cleanup takes a lock, so that a test can delay it.
 * The registration is optional, because the shutdown must also work without one.
 */
const instrumentation = `
  export async function register() {
    if (process.env.NEXT_RUNTIME !== "nodejs") return;
    const { LeaderLatch } = await import("@quorate/leader");
    const { Mutex } = await import("@quorate/lock");
    const { ServiceRegistry } = await import("@quorate/registry");
    const { drainBeforeNext } = await import("./shutdown.js");
    const { zookeeper } = await import("./zookeeper.js");
    const client = await zookeeper();
    drainBeforeNext(client);
    void new LeaderLatch(client, "/leaders/feed").run(async (term) => {
      console.log("leading");
      await term.ended;
      await new Mutex(client, "/locks/cleanup").run(() => console.log("cleaned up"));
    });
    const { REGISTER_AS: name, PORT: port } = process.env;
    if (name) void new ServiceRegistry(client).register({ name, address: "127.0.0.1", port: Number(port) });
  }`;

let consumer: Consumer;

/** The page's sample as JavaScript, because Next.js would install TypeScript for a `.ts` file. */
async function compileSample(heading: string): Promise<string> {
  const block = codeBlock(`docs/operating/frameworks.md#${heading}`);
  using compiled = new CompiledBlocks([block]);
  return await readFile(compiled.fileOf(block), "utf8");
}

const clientSample = await compileSample("hot-reload");
const flagsSample = await compileSample("feature-flags");

const writeClientSample = (revision: number): Promise<void> =>
  consumer.write("zookeeper.js", `${clientSample}\nexport const revision = ${revision};\n`);

beforeAll(async () => {
  const tarballs = inject("tarballs").filter(({ name }) =>
    /\/(protocol|core|document|config|lock|leader|registry)$/.test(name),
  );
  consumer = await Consumer.unpack(tarballs, {
    next: "16.5.3",
    react: "19.3.1",
    "react-dom": "19.3.1",
    zod: "4.6.7",
  });
  // By default, `next dev` and `next build` look for security advisories on the internet.
  await consumer.write("next.config.js", "export default { experimental: { agentUpgrade: false } };");
  for (const label of ["a", "b"]) await consumer.write(`app/${label}/route.js`, route(label));
  await consumer.write("app/livez/route.js", 'export const GET = () => new Response("ok");');
  await consumer.write("app/flags/route.js", flagsRoute);
  await consumer.write("flags.js", flagsSample);
  await consumer.write("shutdown.js", await compileSample("graceful-shutdown"));
  await consumer.write("instrumentation.js", instrumentation);

  // The build must succeed without ZooKeeper.
  await writeClientSample(1);
  await using unavailable = await refusingPort();
  const environment = { ...offline, NODE_ENV: "production", QUORATE_CONNECT: unavailable.connectString };
  await consumer.runWith(environment, process.execPath, next, "build");
});

afterAll(() => consumer?.[Symbol.asyncDispose]());

interface NextServer extends AsyncDisposable {
  readonly running: RunningProcess;
  get(path: string): Promise<string>;
}

async function serve(
  command: "dev" | "start",
  { connectString }: EmbeddedServer,
  env: Readonly<Record<string, string>> = {},
): Promise<NextServer> {
  const running = new RunningProcess(process.execPath, [next, command, "--hostname=127.0.0.1", "--port=0"], {
    cwd: consumer.directory,
    env: {
      ...offline,
      ...env,
      NODE_ENV: command === "dev" ? "development" : "production",
      QUORATE_CONNECT: connectString,
    },
  });
  return {
    running,
    async get(path) {
      const address = /http:\/\/127\.0\.0\.1:\d+(?=\D)/;
      await running.waitForOutput(address);
      const response = await fetch(`${address.exec(running.stdout)?.[0]}${path}`);
      if (!response.ok) throw new Error(`GET ${path} failed with status ${response.status}:\n${running.stderr}`);
      return response.text();
    },
    // SIGKILL would leave the child process of `next dev` running. For `next start`, it saves the 5 s of the drain.
    async [Symbol.asyncDispose]() {
      running.kill(command === "dev" ? "SIGTERM" : "SIGKILL");
      await running.result;
    },
  };
}

async function openConnection(port: number): Promise<void> {
  const socket = createConnection(port, "127.0.0.1");
  await once(socket, "connect");
  socket.destroy();
}

test("next start responds during an outage at startup, joins the election after it, and drains on SIGINT", async () => {
  await using server = await EmbeddedServer.start();
  server.freeze();
  await using app = await serve("start", server);
  expect(await app.get("/livez")).toBe("ok");

  server.thaw();
  await app.running.waitForOutput("leading");
  expect(await app.get("/a")).toMatch(/^a 1 /);

  app.running.kill("SIGINT");
  await app.running.result;
  expect(app.running.stdout).toContain("cleaned up");
  expect(server.leaks().ephemerals).toEqual([]);
});

test("on two SIGTERMs, next start disables its instance, serves until the leader's callback ends, and finishes a request in flight", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  await using service = await new ServiceRegistry(client).discover("shop");
  await using app = await serve("start", server, { REGISTER_AS: "shop" });
  await app.running.waitForOutput("leading");
  const port = await eventually(() => service.pick()?.port);
  const orders = new Mutex(client, "/locks/orders");
  await using requestLease = await orders.acquire();
  await using cleanupLease = await new Mutex(client, "/locks/cleanup").acquire();
  const inFlight = app.get("/a").catch(String);
  await eventually(async () => (await orders.queue()).length === 1);

  app.running.kill("SIGTERM");
  await eventually(() => service.pick() === undefined);
  app.running.kill("SIGTERM");
  expect(server.leaks().ephemerals.filter(({ path }) => path.startsWith("/services/shop/"))).toHaveLength(1);
  await openConnection(port);
  expect(await app.get("/livez")).toBe("ok");

  await cleanupLease.release();
  await app.running.waitForOutput("cleaned up");

  await eventually(() =>
    openConnection(port).then(
      () => false,
      () => true,
    ),
  );
  await requestLease.release();
  expect(await inFlight).toMatch(/^a 1 /);
  expect(await app.running.result).toMatchObject({ stderr: "" });
  expect(server.leaks().sessions).toEqual([client.session.id]);
});

test("flags() returns the defaults, and then a flag that is set while next start runs", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  await using app = await serve("start", server);
  expect(await app.get("/flags")).toBe('{"newCheckout":false}');

  await client.create("/config/flags", '{"newCheckout":true}', { parents: true });
  await eventually(async () => (await app.get("/flags")) === '{"newCheckout":true}');
});

test("flags() recovers after its first call has failed in an outage", async () => {
  await using server = await EmbeddedServer.start();
  server.freeze();
  await using app = await serve("start", server);
  await expect(app.get("/flags")).rejects.toThrow("status 500");

  server.thaw();
  await app.running.waitForOutput("leading");
  expect(await app.get("/flags")).toBe('{"newCheckout":false}');
});

test("the routes of next start share one session", async () => {
  await using server = await EmbeddedServer.start();
  await using app = await serve("start", server);
  const responses = [await app.get("/a"), await app.get("/b"), await app.get("/a")];
  const [session] = server.leaks().sessions;
  expect(responses).toEqual([`a 1 ${session}`, `b 1 ${session}`, `a 1 ${session}`]);
  expect(server.leaks().sessions).toEqual([session]);
});

test("next dev keeps the session when it reloads the module of the client", async () => {
  await using server = await EmbeddedServer.start();
  await using app = await serve("dev", server);
  const before = await app.get("/a");
  const [session] = server.leaks().sessions;
  expect(before).toBe(`a 1 ${session}`);

  await writeClientSample(2);
  await eventually(async () => (await app.get("/a")).startsWith("a 2"), { intervalMs: 500 });
  expect(await app.get("/a")).toBe(`a 2 ${session}`);
  expect(server.leaks().sessions).toEqual([session]);
});

test("flags() returns a new flag after next dev has reloaded the schema", async () => {
  await using server = await EmbeddedServer.start();
  await using app = await serve("dev", server);
  expect(await app.get("/flags")).toBe('{"newCheckout":false}');

  await consumer.write("flags.js", flagsSample.replace("newCheckout", "darkMode"));
  await eventually(async () => (await app.get("/flags")) === '{"darkMode":false}', { intervalMs: 500 });
});
