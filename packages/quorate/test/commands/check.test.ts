import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { call } from "../support/call.ts";

test("check reports a server that has stopped, and exits with 6 if all have", async () => {
  await using running = await EmbeddedServer.start();
  const stopped = await EmbeddedServer.start();
  const { connectString } = stopped;
  await stopped.close();
  const { status, stdout } = await call(["check", "--json"], {
    connectString: `${running.connectString},${connectString}`,
  });
  expect([status, JSON.parse(stdout)]).toMatchObject([
    1,
    { healthy: false, problems: [{ code: "server-unreachable", path: connectString }] },
  ]);
  expect((await call(["check", "--connect-timeout", "200ms"], { connectString })).status).toBe(6);
});

test("check exits with 7 if it has not finished within --timeout", async () => {
  await using server = await EmbeddedServer.start();
  await call(["create", "/election"], server);
  // The second read of the empty election comes after two seconds.
  expect(await call(["check", "--timeout", "100ms"], server)).toMatchObject({ status: 7, stdout: "" });
});
