import { expect, it, onTestFinished, vi } from "vitest";
import { openClient } from "../../../../test/support/fake/open-client.ts";
import { connect } from "../../src/client/connect.ts";
import { retryAcrossSessions } from "../../src/recipe/retry.ts";
import { wireDriver } from "../../src/wire/wire-driver.ts";
import { MemoryNetwork } from "../wire/support/memory-network.ts";
import { ScriptedServer } from "../wire/support/scripted-server.ts";

/** Connects to a server that resumes no session, and that closes the connection on every getData. */
async function connectToFragileServer() {
  const transport = new MemoryNetwork();
  const server = new ScriptedServer(transport);
  server.onHandshake = ({ connection }) => {
    connection.openSession({ ...server.sessions.open(), timeOut: 60_000 });
    return true;
  };
  server.onRequest = ({ operation }, connection) => {
    if (operation?.op !== "getData") return false;
    connection.peer.close();
    return true;
  };
  const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const client = await connect("10.0.0.1:2181", { driver: wireDriver({ transport }), logger });
  return { client, logger };
}

it("retryAcrossSessions() rejects with UNSUPPORTED if its request ends every session", async () => {
  await using client = (await connectToFragileServer()).client;
  await expect(retryAcrossSessions(client, undefined, (session) => session.get("/a"))).rejects.toMatchObject({
    code: "UNSUPPORTED",
    message: expect.stringContaining("getData: the server ended 5 sessions in a row"),
  });
});

it("the client backs off if its sessions keep ending early", async () => {
  const opened = await connectToFragileServer();
  await using client = opened.client;
  for (let count = 0; count < 6; count++) {
    const session = await client.whenConnected();
    await expect(session.get("/a")).rejects.toMatchObject({ code: "SESSION_EXPIRED" });
  }
  expect(opened.logger.warn.mock.calls.join()).toContain("6 sessions in a row ended early");
  expect((await client.whenConnected()).connected).toBe(true);
});

it("the client retries with a backoff if the driver throws for a later session", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { client, driver } = await openClient();
  const open = vi.spyOn(driver, "open").mockImplementation(() => {
    throw new Error("too many open files");
  });
  await driver.session.expire();
  expect(open.mock.calls.length).toBeLessThan(10);
  open.mockRestore();
  await vi.runOnlyPendingTimersAsync();
  await driver.session.connect();
  expect(client.state).toBe("connected");
  await client.close();
});
