/** Runs the manual's sample of `@WithLock()` with `@Transactional()` in two processes, on one PostgreSQL server. */
import { readFile } from "node:fs/promises";
import { resolve } from "node:path";
import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, beforeEach, expect, inject, onTestFinished, test } from "vitest";
import { codeBlock } from "../docs/documents.ts";
import { type PostgresServer, startPostgres } from "../docs/running/postgresql-server.ts";
import { eventually } from "../support/eventually.ts";
import { RunningProcess } from "../support/process/running-process.ts";
import { Consumer } from "./consumer.ts";

/** A deferred trigger runs during COMMIT. This one blocks the commit while `commits.paused` is true. */
const schema = `
  CREATE TABLE accounts AS SELECT 'alice' AS id, 0::numeric AS balance;
  CREATE TABLE commits AS SELECT false AS paused;
  CREATE FUNCTION pause_commit() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN
      WHILE (SELECT paused FROM commits) LOOP PERFORM pg_sleep(0.05); END LOOP;
      RETURN NULL;
    END $$;
  CREATE CONSTRAINT TRIGGER pause_commit AFTER UPDATE ON accounts
    INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION pause_commit();`;

let consumer: Consumer;
let database: PostgresServer;

beforeAll(async () => {
  database = await startPostgres();
  await database.query(schema);
  const own = inject("tarballs").filter(({ name }) =>
    /\/(protocol|core|document|lock|leader|schedule|sync|nestjs)$/.test(name),
  );
  const dependencies = {
    "@nestjs/common": "11.2.14",
    "@nestjs/core": "11.2.14",
    "@nestjs/typeorm": "12.0.3",
    "@types/node": "20.19.9",
    pg: "8.23.1",
    typeorm: "1.1.4",
    "typeorm-transactional": "0.5.0",
  };
  // The `engines` of TypeORM 1 exclude some Node.js versions that Quorate supports.
  consumer = await Consumer.unpack(own, dependencies, { npm_config_engine_strict: "false" });
  const { code } = codeBlock("docs/operating/nestjs.md#database-transactions");
  await consumer.write("sample.ts", code);
  await consumer.write("swapped.ts", code.replace(/( +@WithLock\(.*\n)( +@Transactional\(.*\n)/, "$2$1"));
  await consumer.write("deposits.mjs", await readFile(new URL("nestjs/deposits.mjs", import.meta.url), "utf8"));

  // A type error in the sample fails this step.
  const ofNest = { module: "NodeNext", target: "ES2023", experimentalDecorators: true, emitDecoratorMetadata: true };
  const compilerOptions = { ...ofNest, strict: true, skipLibCheck: true, types: ["node"] };
  await consumer.write("tsconfig.json", JSON.stringify({ compilerOptions }));
  await consumer.run(process.execPath, resolve("node_modules/typescript/bin/tsc"));
});

beforeEach(async () => {
  // Separately, because a failed test can leave a paused commit that locks the account's row.
  await database.query("UPDATE commits SET paused = false");
  await database.query("UPDATE accounts SET balance = 0");
});

afterAll(async () => {
  await database?.[Symbol.asyncDispose]();
  await consumer?.[Symbol.asyncDispose]();
});

type Applications = readonly [RunningProcess, RunningProcess];

function startApplications({ connectString }: EmbeddedServer, ...args: readonly string[]): Promise<Applications> {
  const env = { QUORATE_CONNECT: connectString, DATABASE_URL: database.url };
  const start = async (): Promise<RunningProcess> => {
    const options = { cwd: consumer.directory, env, isTypedTo: true };
    const app = new RunningProcess(process.execPath, ["deposits.mjs", ...args], options);
    onTestFinished(() => app[Symbol.asyncDispose]());
    await app.waitForOutput(/^ready$/m);
    return app;
  };
  return Promise.all([start(), start()]);
}

const readBalance = async (): Promise<number> => Number(await database.query("SELECT balance FROM accounts"));

const hasConnection = async (condition: string): Promise<boolean> =>
  (await database.query(`SELECT pid FROM pg_stat_activity WHERE ${condition}`)) !== "";

const isWaitingForRow = (): Promise<boolean> => hasConnection("wait_event = 'transactionid'");

/** Makes one deposit in each application. The first deposit's commit is paused until the second deposit is blocked. */
async function depositDuringCommit([first, second]: Applications, isBlocked: () => Promise<boolean>): Promise<void> {
  await database.query("UPDATE commits SET paused = true");
  first.type("\n");
  await eventually(() => hasConnection("query = 'COMMIT' AND wait_event = 'PgSleep'"));
  second.type("\n");
  await eventually(isBlocked);
  await database.query("UPDATE commits SET paused = false");
  for (const app of [first, second]) await app.waitForOutput("deposits: 1\n");
}

// TypeORM's pool has 10 connections, so each application has more waiting calls than connections.
test("@WithLock() above @Transactional() keeps all concurrent deposits of two applications", async () => {
  await using server = await EmbeddedServer.start();
  const apps = await startApplications(server, "./sample.js");
  for (const app of apps) app.type("\n".repeat(20));
  for (const app of apps) await app.waitForOutput("deposits: 20\n");
  expect(await readBalance()).toBe(40);
});

test("@WithLock() above @Transactional() keeps both deposits if the second starts during the first one's commit", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  const mutex = new Mutex(client, "/locks/accounts/alice");
  const isBlocked = async (): Promise<boolean> => (await mutex.queue()).length === 1 || isWaitingForRow();
  await depositDuringCommit(await startApplications(server, "./sample.js"), isBlocked);
  expect(await readBalance()).toBe(2);
});

test.for([
  ["@WithLock() below @Transactional()", "./swapped.js"],
  ["@WithLock() inside a caller's transaction", "./sample.js", "--in-transaction"],
])("%s loses a deposit if the second starts during the first one's commit", async ([, ...args]) => {
  await using server = await EmbeddedServer.start();
  await depositDuringCommit(await startApplications(server, ...args), isWaitingForRow);
  expect(await readBalance()).toBe(1);
});
