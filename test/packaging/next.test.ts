import { readFile } from "node:fs/promises";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, expect, inject, test } from "vitest";
import { CompiledBlocks } from "../docs/compile.ts";
import { codeBlock } from "../docs/documents.ts";
import { eventually } from "../support/eventually.ts";
import { refusingPort } from "../support/refusing-port.ts";
import { RunningProcess } from "../support/running-process.ts";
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

/** Starts background work as the manual describes. */
const instrumentation = `
  export async function register() {
    if (process.env.NEXT_RUNTIME !== "nodejs") return;
    const { LeaderLatch } = await import("@quorate/leader");
    const { zookeeper } = await import("./zookeeper.js");
    void new LeaderLatch(await zookeeper(), "/leaders/feed").run((term) => term.ended);
  }`;

let consumer: Consumer;
let sample: string;

/** The sample as JavaScript, because Next.js would install TypeScript for a `.ts` file. */
const writeSample = (revision: number): Promise<void> =>
  consumer.write("zookeeper.js", `${sample}\nexport const revision = ${revision};\n`);

beforeAll(async () => {
  const block = codeBlock("docs/operating/frameworks.md#hot-reload");
  using compiled = new CompiledBlocks([block]);
  sample = await readFile(compiled.fileOf(block), "utf8");
  const tarballs = inject("tarballs").filter(({ name }) => /\/(protocol|core|lock|leader)$/.test(name));
  consumer = await Consumer.install({
    ...Object.fromEntries(tarballs.map(({ name, file }) => [name, `file:${file}`])),
    next: "16.5.3",
    react: "19.3.1",
    "react-dom": "19.3.1",
  });
  // By default, `next dev` and `next build` look for security advisories on the internet.
  await consumer.write("next.config.js", "export default { experimental: { agentUpgrade: false } };");
  for (const label of ["a", "b"]) await consumer.write(`app/${label}/route.js`, route(label));
  await consumer.write("app/livez/route.js", 'export const GET = () => new Response("ok");');
  await consumer.write("instrumentation.js", instrumentation);

  // The build must succeed without ZooKeeper.
  await writeSample(1);
  await using unavailable = await refusingPort();
  const environment = { ...offline, NODE_ENV: "production", QUORATE_CONNECT: unavailable.connectString };
  await consumer.runWith(environment, process.execPath, next, "build");
});

afterAll(() => consumer?.[Symbol.asyncDispose]());

interface NextServer extends AsyncDisposable {
  get(path: string): Promise<string>;
}

async function serve(command: "dev" | "start", { connectString }: EmbeddedServer): Promise<NextServer> {
  const running = new RunningProcess(process.execPath, [next, command, "--hostname=127.0.0.1", "--port=0"], {
    cwd: consumer.directory,
    env: { ...offline, NODE_ENV: command === "dev" ? "development" : "production", QUORATE_CONNECT: connectString },
  });
  return {
    async get(path) {
      const address = /http:\/\/127\.0\.0\.1:\d+(?=\D)/;
      await running.waitForOutput(address);
      const response = await fetch(`${address.exec(running.stdout)?.[0]}${path}`);
      if (!response.ok) throw new Error(`GET ${path} failed with status ${response.status}:\n${running.stderr}`);
      return response.text();
    },
    // SIGKILL would leave the child process of `next dev` running.
    async [Symbol.asyncDispose]() {
      running.kill("SIGTERM");
      await running.result;
    },
  };
}

test("next start responds during an outage at startup, joins the election after it, and leaves on SIGTERM", async () => {
  await using server = await EmbeddedServer.start();
  server.freeze();
  {
    await using app = await serve("start", server);
    expect(await app.get("/livez")).toBe("ok");

    server.thaw();
    await eventually(() => server.leaks().ephemerals.some(({ path }) => path.startsWith("/leaders/feed/")));
    expect(await app.get("/a")).toMatch(/^a 1 /);
  }
  expect(server.leaks().ephemerals).toEqual([]);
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

  await writeSample(2);
  await eventually(async () => (await app.get("/a")).startsWith("a 2"), { intervalMs: 500 });
  expect(await app.get("/a")).toBe(`a 2 ${session}`);
  expect(server.leaks().sessions).toEqual([session]);
});
