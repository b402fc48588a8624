import { ConfigWatcher } from "@quorate/config";
import { connect, digestAcl, readAcl } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { Inspection } from "../../src/inspection/inspection.ts";

test("configVersions() lists a history whose digests the server hides from the client", async () => {
  await using server = await EmbeddedServer.start();
  await using admin = await connect(server.connectString, {
    auth: { scheme: "digest", username: "admin", password: "secret" },
  });
  const acl = [digestAcl("admin", "secret"), ...readAcl];
  await using config = await ConfigWatcher.open(admin, "/config", { default: 0, history: 5, acl });
  await config.set(1);
  await config.set(2);
  await using reader = await connect(server.connectString);
  await using inspection = await Inspection.open(reader);
  expect(await inspection.configVersions("/config")).toMatchObject([{ version: 1 }, { version: 0 }]);
});
