import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import type { RunningProcess } from "../../support/process/running-process.ts";
import { CompiledBlocks } from "../compile.ts";
import { codeBlock } from "../documents.ts";
import { type PgBouncer, type PostgresServer, startPgBouncer, startPostgres } from "./postgresql-server.ts";
import type { Scene } from "./scenes.ts";
import { Stage } from "./stage.ts";
import { startBlock } from "./start-block.ts";

const name = "docs/recipes/fencing.md#fencing-in-postgresql";

const block = codeBlock(name);
const path = "examples/nightly-job/src/database.ts";
const nightlyJob = { path, name: path, line: 1, code: await readFile(path, "utf8") };
let database: PostgresServer;
let pgBouncer: PgBouncer;
const compiled = new CompiledBlocks([block, nightlyJob]);
const sceneWith = (url: string): Scene => ({ env: () => ({ DATABASE_URL: url }) });

beforeAll(async () => {
  database = await startPostgres();
  pgBouncer = await startPgBouncer(database);
});

beforeEach(async () => {
  await database.query(`DROP TABLE IF EXISTS accounts; ${codeBlock(name, "sql").code}`);
});

afterAll(async () => {
  compiled[Symbol.dispose]();
  await pgBouncer[Symbol.asyncDispose]();
  await database[Symbol.asyncDispose]();
});

const balance = (): Promise<string> => database.query("SELECT balance FROM accounts");

const closeConnections = (): Promise<string> =>
  database.query(
    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()",
  );

/** A holder calls this service between its read and its write, and the test decides when it responds. */
async function serveInterest(
  stage: Stage,
  url = database.url,
): Promise<{ responses: ServerResponse[]; start: (change?: (code: string) => string) => Promise<RunningProcess> }> {
  const responses: ServerResponse[] = [];
  const service = createServer((_request, response) => responses.push(response)).listen(0, "127.0.0.1");
  onTestFinished(() => void service.close());
  await once(service, "listening");
  const address = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;
  // A holder waits for the test, however slow the machine is.
  const edit = (code: string): string =>
    code.replace("https://example.org", address).replace("timeout(10_000)", "timeout(300_000)");
  return {
    responses,
    start: (change = (code) => code) =>
      startBlock(compiled.fileOf(block), sceneWith(url), stage, (code) => change(edit(code))),
  };
}

test("the PostgreSQL example rejects a frozen holder's write between the next holder's read and write", async () => {
  await using stage = await Stage.open();
  const { responses, start } = await serveInterest(stage);

  // The row's token is NULL for the first holder.
  await using frozen = await start();
  const toFrozen = await eventually(() => responses[0]);
  frozen.kill("SIGSTOP");
  for (const { sessionId } of stage.server.leaks().ephemerals) stage.server.expireSession(sessionId);
  await using next = await start();
  const toNext = await eventually(() => responses[1]);

  toFrozen.end('{"interest":1}');
  frozen.kill("SIGCONT");
  const stale = await frozen.result;
  expect(await balance()).toBe("100");
  expect(stale).toMatchObject({ status: 1, stderr: expect.stringContaining("account 17 was not updated") });

  toNext.end('{"interest":10}');
  expect(await next.result).toEqual({ status: 0, stdout: "", stderr: "" });
  expect(await balance()).toBe("110");

  // A holder that froze before its read finds a higher token, and must not lower it.
  await database.query("UPDATE accounts SET token = 1000000000000000");
  await using late = await start();
  expect(await late.result).toMatchObject({ status: 1, stderr: expect.stringContaining("account 17 does not exist") });
  expect(await database.query("SELECT balance, token FROM accounts")).toBe("110|1000000000000000");
});

test("the PostgreSQL example lets the next holder write through PgBouncer if a holder freezes before its commit", async () => {
  await using stage = await Stage.open();
  const { responses, start } = await serveInterest(stage, pgBouncer.url);
  const commit = 'await connection.query("COMMIT")';
  await using frozen = await start((code) => code.replace(commit, `process.kill(process.pid, "SIGSTOP"); ${commit}`));
  (await eventually(() => responses[0])).end('{"interest":1}');
  // An uncommitted update sets the row's xmax.
  await eventually(async () => expect(await database.query("SELECT xmax::text <> '0' FROM accounts")).toBe("t"));
  for (const { sessionId } of stage.server.leaks().ephemerals) stage.server.expireSession(sessionId);

  await using next = await start();
  (await eventually(() => responses[1])).end('{"interest":10}');
  expect(await next.result).toEqual({ status: 0, stdout: "", stderr: "" });

  frozen.kill("SIGCONT");
  expect(await frozen.result).toMatchObject({ status: 1 });
  expect(await balance()).toBe("110");
});

test.for([
  { route: "a direct connection", url: () => database.url },
  { route: "PgBouncer", url: () => pgBouncer.url },
])(
  "another transaction of the PostgreSQL example's pool has no timeout, and its closed connection ends no process, over $route",
  async ({ url }) => {
    const otherTransaction = `
    const other = await database.connect();
    await other.query("BEGIN");
    const { rows } = await other.query("SHOW idle_in_transaction_session_timeout");
    const ended = new Promise((resolve) => other.once("end", resolve));
    const keepAlive = setInterval(() => {}, 60_000);
    console.log("timeout", rows[0].idle_in_transaction_session_timeout);
    await ended;
    clearInterval(keepAlive);
    other.release();`;
    await using stage = await Stage.open();
    const { responses, start } = await serveInterest(stage, url());
    await using holder = await start((code) => code + otherTransaction);
    (await eventually(() => responses[0])).end('{"interest":1}');
    await holder.waitForOutput("timeout");
    expect(holder.stdout).toBe("timeout 0\n");
    await closeConnections();
    expect(await holder.result).toMatchObject({ status: 0, stderr: expect.stringContaining("terminating connection") });
    expect(await balance()).toBe("101");
  },
);

test.for([
  { status: 200, body: '{"interest":1}', stored: "101", stderr: /^$/ },
  { status: 503, body: '{"message":"unavailable"}', stored: "100", stderr: /status 503/ },
])("the PostgreSQL example leaves a numeric balance at $stored after status $status", async (row) => {
  await database.query("ALTER TABLE accounts ALTER balance TYPE numeric");
  await using stage = await Stage.open();
  const { responses, start } = await serveInterest(stage);
  await using holder = await start();
  (await eventually(() => responses[0])).writeHead(row.status).end(row.body);
  expect((await holder.result).stderr).toMatch(row.stderr);
  expect(await balance()).toBe(row.stored);
});

test("the PostgreSQL example writes after the database has closed its idle connection", async () => {
  await using stage = await Stage.open();
  const { responses, start } = await serveInterest(stage);
  await using holder = await start();
  const response = await eventually(() => responses[0]);
  await closeConnections();
  await holder.waitForOutput("terminating connection");
  response.end('{"interest":1}');
  expect(await holder.result).toMatchObject({ status: 0 });
  expect(await balance()).toBe("101");
});

test("examples/nightly-job queries after the database has closed its idle connection", async () => {
  const main = `
    const database = await openDatabase();
    setInterval(() => {}, 60_000);
    process.once("SIGUSR2", async () => console.log(await database.query("select name from reports")));
    console.log("idle");`;
  await using stage = await Stage.open();
  await using job = await startBlock(
    compiled.fileOf(nightlyJob),
    sceneWith(database.url),
    stage,
    (code) => code + main,
  );
  await job.waitForOutput("idle");
  await closeConnections();
  await job.waitForOutput("terminating connection");
  job.kill("SIGUSR2");
  await job.waitForOutput("[ { name: 'sales' } ]");
});
