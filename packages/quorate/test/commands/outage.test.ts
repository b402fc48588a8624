import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { refusingPort } from "../../../../test/support/refusing-port.ts";
import { call } from "../support/call.ts";

test("a command does not suggest 'quorate dev' if one server runs without a quorum", async () => {
  await using closedPort = await refusingPort();
  await using server = await EmbeddedServer.start();
  server.readOnly(true);
  const both = { connectString: `${closedPort.connectString},${server.connectString}` };
  const { status, stderr } = await call(["ls", "--connect-timeout", "500ms"], both);
  expect({ status, stderr }).toEqual({ status: 6, stderr: expect.not.stringContaining("quorate dev") });
  expect(await call(["status"], both)).toMatchObject({ status: 1, stdout: expect.stringContaining("quorum: no") });
});

test("status reports an unknown quorum if no server responds", async () => {
  await using closedPort = await refusingPort();
  const { status, stdout } = await call(["status"], closedPort);
  expect({ status, stdout }).toEqual({ status: 1, stdout: expect.stringContaining("quorum: unknown") });
  expect(JSON.parse((await call(["status", "--json"], closedPort)).stdout)).toMatchObject({ quorum: false });
});

test.for(["lock", "lead"])("%s suggests 'quorate dev' if the only server refuses the connection", async (name) => {
  await using closedPort = await refusingPort();
  const { stderr } = await call([name, "/a", "--connect-timeout", "500ms", "--", process.execPath], closedPort);
  expect(stderr).toContain("quorate dev");
});
