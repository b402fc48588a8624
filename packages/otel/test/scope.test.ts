import { readFileSync } from "node:fs";
import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { Exported } from "./support/exported.ts";

test("spans and metrics have the package's name and version as their scope", async () => {
  const { name, version } = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8"));
  await using exported = new Exported();
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  await client.create("/scope");

  expect(exported.instrumentation).toMatchObject({ instrumentationName: name, instrumentationVersion: version });
  expect(exported.spans[0]?.instrumentationScope).toMatchObject({ name, version });
  expect((await exported.metrics()).scopeMetrics).toMatchObject([{ scope: { name, version } }]);
});
