import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import type { RunningProcess } from "../../support/running-process.ts";
import { CompiledBlocks } from "../compile.ts";
import { codeBlock } from "../documents.ts";
import { startPostgres } from "./postgresql-server.ts";
import { Stage } from "./stage.ts";
import { startBlock } from "./start-block.ts";

const name = "docs/recipes/fencing.md#fencing-in-postgresql";

test("the PostgreSQL example rejects a frozen holder's write between the next holder's read and write", async () => {
  await using database = await startPostgres();
  await database.query(codeBlock(name, "sql").code);
  const balance = (): Promise<string> => database.query("SELECT balance FROM accounts");

  // A holder calls this service between its read and its write, and the test decides when it responds.
  const responses: ServerResponse[] = [];
  const service = createServer((_request, response) => responses.push(response)).listen(0, "127.0.0.1");
  onTestFinished(() => void service.close());
  await once(service, "listening");
  const block = codeBlock(name);
  using compiled = new CompiledBlocks([block]);
  const file = compiled.fileOf(block);
  const address = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;
  await writeFile(file, (await readFile(file, "utf8")).replace("https://example.org", address));
  await using stage = await Stage.open();
  const start = (): Promise<RunningProcess> => startBlock(file, { env: () => ({ DATABASE_URL: database.url }) }, stage);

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
