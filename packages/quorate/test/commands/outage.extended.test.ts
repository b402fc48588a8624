import { connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Mutex } from "@quorate/lock";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { refusingPort } from "../../../../test/support/network/refusing-port.ts";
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

test.for(["lock", "lead"])("%s --timeout exits with 124 and says once that no server is connected", async (name) => {
  await using server = await EmbeddedServer.start();
  const client = await connect(server.connectString, { logger: false });
  await (name === "lock" ? new Mutex(client, "/a").acquire() : new LeaderLatch(client, "/a").terms().next());
  const calling = call([name, "/a", "--timeout", "2s", "--", process.execPath], server);
  await eventually(async () => (await client.children("/a")).length === 2);
  await server.close();
  await client.close({ timeoutMs: 1 });
  const { status, stderr } = await calling;
  expect({ status, mentions: stderr.match(/no ZooKeeper server is connected/g)?.length }).toEqual({
    status: 124,
    mentions: 1,
  });
});
