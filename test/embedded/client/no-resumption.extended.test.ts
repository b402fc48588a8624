import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { native } from "@quorate/native";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { NoResumption } from "../../support/servers/no-resumption.ts";

test.each(["wire", "native"])(
  "the %s driver ends the session immediately if a server creates a new one instead of resuming it",
  async (name) => {
    await using server = await EmbeddedServer.start({ maxSessionTimeoutMs: 120_000 });
    await using keeper = await NoResumption.before(server);
    const driver = name === "native" ? native() : undefined;
    await using client = await connect(keeper.connectString, { driver, sessionTimeoutMs: 120_000 });
    const { session } = client;
    const lease = await new Mutex(client, "/lock").acquire();
    server.dropConnections();
    await eventually(() => session.signal.aborted);
    // The server's response ended the session, not the local deadline.
    expect(session.signal.reason).toMatchObject({ code: "SESSION_EXPIRED", endedBy: "server" });
    expect(() => lease.assertHeld()).toThrow("session");
    await client.whenConnected();
    expect(client.session.id).not.toBe(session.id);
    // The old session stays until it times out, since it cannot be resumed or closed. The unwanted replacement is
    // closed.
    await eventually(() => server.stats.sessions === 2);
  },
);
