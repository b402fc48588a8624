import { connect, creatorAcl, openAcl } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import * as z from "zod";
import { eventually } from "../../../../test/support/eventually.ts";
import { ConfigWatcher } from "../../src/index.ts";

const schema = z.object({ apiKeys: z.record(z.string(), z.object({ rate: z.number() })) });
const acls = { public: openAcl, private: creatorAcl };

test.for([
  ["omits", "private", "public"],
  ["names", "private", "private"],
  ["names", "public", "public"],
] as const)("a report %s the rejected keys of a %s configuration in a %s directory", async ([result, own, parent]) => {
  await using server = await EmbeddedServer.start();
  const auth = { scheme: "digest", username: "pay", password: "secret" } as const;
  await using client = await connect(server.connectString, { auth });
  await client.create("/config", null, { acl: acls[parent] });
  await client.create("/config/pay", '{"apiKeys":{}}', { acl: acls[own] });
  await using config = await ConfigWatcher.open(client, "/config/pay", { schema, report: true });
  await eventually(async () => (await config.instances()).length === 1);
  await client.set(config.path, '{"apiKeys":{"token-4f9a":{"rate":"2"}}}');
  await eventually(async () => (await config.instances())[0]?.state === "rejected");
  const issues = result === "names" ? ["apiKeys.token-4f9a.rate"] : [];
  expect(await config.instances()).toMatchObject([{ reason: "schema", issues }]);
  const directory = "/config/.history/pay@instances";
  const { data } = await client.get(`${directory}/${(await client.children(directory))[0]}`);
  expect(Buffer.from(data ?? []).includes("token-4f9a")).toBe(result === "names");
});
