import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { IdGenerator } from "@quorate/sync";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { testLogger } from "../support/logger.ts";
import { startServers } from "../support/servers/servers.ts";

test("three servers delete a value above a lock after its warning, and keep a sibling's value", async () => {
  const servers = await startServers({ containerCheckMs: 100 });
  onTestFinished(() => servers.close());
  const warnings: string[] = [];
  const logger = testLogger({ warn: (message: string) => void warnings.push(message) });
  await using client = await connect(servers.connectString, { logger });
  await new Mutex(client, "/invoices/lock").run(() => new IdGenerator(client, "/invoices/ids").next());
  await new Mutex(client, "/orders/lock").run(() => new IdGenerator(client, "/orders").next());
  await eventually(async () => expect(await client.exists("/orders")).toBeUndefined());
  expect(await client.children("/invoices")).toEqual(["ids"]);
  expect(warnings.filter((line) => line.includes("container"))).toEqual([expect.stringMatching(/^\/orders /)]);
});
