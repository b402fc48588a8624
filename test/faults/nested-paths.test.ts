import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { IdGenerator } from "@quorate/sync";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { startServers } from "../support/servers/servers.ts";

test("an id generator rejects above a lock that three servers delete, and its sibling stays", async () => {
  const servers = await startServers({ containerCheckMs: 100 });
  onTestFinished(() => servers.close());
  await using client = await connect(servers.connectString);
  await new Mutex(client, "/invoices/lock").run(() => new IdGenerator(client, "/invoices/ids").next());
  const nested = new Mutex(client, "/orders/lock").run(() => new IdGenerator(client, "/orders").next());
  await expect(nested).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  await eventually(async () => expect(await client.exists("/orders")).toBeUndefined());
  expect(await client.children("/invoices")).toEqual(["ids"]);
});
