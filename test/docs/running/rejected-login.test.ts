import { once } from "node:events";
import { readFileSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { pathToFileURL } from "node:url";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, type TestContext, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { RunningProcess } from "../../support/process/running-process.ts";
import { CompiledBlocks } from "../compile.ts";
import { type CodeBlock, codeBlock } from "../documents.ts";
import { expressSample } from "../express-sample.ts";
import { listeningPortOf } from "../service-samples.ts";

const path = "examples/kubernetes/src/serve.ts";
const example = readFileSync(path, "utf8")
  .replace(/"\.\/(.+)\.ts"/g, `"${pathToFileURL("examples/kubernetes/dist").href}/$1.js"`)
  .replace("const logging", 'console.log("serving orders on port", String(port));\n$&');
const httpServices = "examples/http-services/src/serve.ts";
// The service's files as one module, without the frontend.
const greetings = ["running-service", "greetings", "serve"]
  .map((name) => readFileSync(`examples/http-services/src/${name}.ts`, "utf8"))
  .join("")
  .replace(/^import .* from "\.\/.*/gm, "")
  .replace(/const services = .*/, 'process.argv[2] = "greetings"; const services = { greetings: startGreetings };')
  // The test holds its request before Fastify has seen it.
  .replace("fastify()", "fastify({ return503OnClosing: false })")
  .replace("connect(servers)", "connect(servers, {})")
  .replace('app.get("/health"', 'app.get("/livez", () => "ok");\n$&')
  .replace("return new RunningService", 'console.log("serving orders on port", String(bound));\n$&');
const first = codeBlock("docs/operating/service.md#a-whole-service");
const third = codeBlock("docs/operating/service.md#with-jobs-probes-and-metrics");
/** The leader's sample, added to the first service as that page says. */
const withLeader = [
  'import { LeaderLatch } from "@quorate/leader";',
  first.code,
  /^const latch[^]*?^\}\);/m.exec(codeBlock("docs/recipes/leader.md#leader-election").code)?.[0],
  /^await Promise\.all[^]*/m.exec(third.code)?.[0].replace("invoicing, closing", "leading"),
].join("\n");
const services = [
  first,
  { ...first, name: "the first service with a leader", code: withLeader },
  third,
  codeBlock("docs/operating/nestjs.md#nestjs"),
  codeBlock("docs/operating/frameworks.md#fastify"),
  expressSample,
  { path, name: path, line: 1, code: example },
  { path: httpServices, name: httpServices, line: 1, code: greetings },
];
const worker = codeBlock("docs/operating/service.md#a-worker-without-http");
const acls = codeBlock("docs/operating/security.md#acls");
const secured = {
  ...acls,
  code: `${acls.code.replace(/"zk1.*", \{\n.*tls.*\n.*auth.*/, 'process.env["QUORATE_CONNECT"], {')}
    for await (const state of client.states()) console.log(state);`,
};
const plainNest = codeBlock("docs/operating/nestjs.md#nestjs");
const compiled = new CompiledBlocks([...services, plainNest, worker, secured]);

afterAll(() => compiled[Symbol.dispose]());

/** Starts a sample with a SASL password, on a server of its own. */
async function start(
  block: CodeBlock,
  onTestFinished: TestContext["onTestFinished"],
  edit = (code: string): string => code,
) {
  const file = compiled.fileOf(block);
  const auth = 'auth: { scheme: "sasl", username: "orders", password: "old" },';
  await writeFile(file, edit(await readFile(file, "utf8")).replace(/connect\(.*?, \{|forRoot\(\{/, `$& ${auth}`));
  const saslUsers = { orders: "old" };
  const server = await EmbeddedServer.start({ saslUsers });
  const env = { PORT: "0", QUORATE_CONNECT: server.connectString, CONFIG_SNAPSHOT: `${file}.snapshot` };
  const running = new RunningProcess(process.execPath, [file], { env });
  // This also runs after a timeout, which is how a sample that never exits fails.
  onTestFinished(async () => {
    await running[Symbol.asyncDispose]();
    await server.close();
  });
  return {
    running,
    rejectLogin: async (): Promise<void> => {
      saslUsers.orders = "new";
      server.dropConnections();
      await eventually(() => (running.stdout + running.stderr).includes("the client has closed permanently"));
    },
  };
}

test.concurrent.for(services)(
  "$name finishes a request in flight and exits with code 1 after a rejected login",
  async (block, { expect, onTestFinished }) => {
    // Holds the request until the sample closes its HTTP server.
    const sample = await start(
      block,
      onTestFinished,
      (code) => `import { Server as HeldServer } from "node:http";
        const { emit, close } = HeldServer.prototype;
        let resume;
        HeldServer.prototype.emit = function (...args) {
          if (args[0] !== "request" || args[1].url !== "/livez") return emit.apply(this, args);
          resume = () => emit.apply(this, args);
          console.log("request held");
        };
        HeldServer.prototype.close = function (...args) {
          setImmediate(resume);
          resume = () => {};
          return close.apply(this, args);
        };
        ${code}`,
    );
    const { running } = sample;
    await running.waitForOutput(/serving orders.*\n/);
    const socket = connect(Number(/on port (\d+)/.exec(running.stdout)?.[1]), "127.0.0.1");
    await once(socket, "connect");
    const response = text(socket).catch(String);
    socket.write("GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
    await running.waitForOutput("request held");

    await sample.rejectLogin();

    expect(await response).toMatch(/^HTTP\/1.1 200/);
    expect(await running.result).toMatchObject({ status: 1 });
  },
);

test.concurrent.for([
  { block: worker, shows: "debited" },
  { block: secured, shows: "connected" },
])("$block.name exits with code 1 after a rejected login", async ({ block, shows }, { expect, onTestFinished }) => {
  const sample = await start(block, onTestFinished);
  await sample.running.waitForOutput(shows);
  await sample.rejectLogin();
  expect(await sample.running.result).toMatchObject({ status: 1 });
});

test("without a handler of closed, a NestJS application stops its jobs but keeps serving after a rejected login", async ({
  expect,
  onTestFinished,
}) => {
  const { running, rejectLogin } = await start(plainNest, onTestFinished, (code) =>
    code.replace("error === undefined", "true"),
  );
  await running.waitForOutput("serving orders");
  const origin = `http://127.0.0.1:${await listeningPortOf(running)}`;
  await rejectLogin();
  await eventually(() => running.stderr.match(/stopped: the client is closed/g)?.length === 2);
  expect((await fetch(`${origin}/orders/1`, { method: "POST" })).status).toBe(500);
  expect((await fetch(`${origin}/livez`)).status).toBe(200);
});
