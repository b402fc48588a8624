import { expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { zookeeperForTest } from "../../support/zookeeper.ts";

// The leak check expires a session that its client has given up, so it cannot detect these failures.
test.for(["before a disconnect", "while disconnected", "after a reconnect"])(
  "close() ends the session %s",
  async (when) => {
    const { server, open } = await zookeeperForTest({ listen: true });
    const client = await open();
    await client.create("/e", "", { mode: "ephemeral" });
    if (when !== "before a disconnect") {
      server.freeze();
      server.dropConnections();
      await eventually(() => client.state === "suspended");
      server.thaw();
    }
    if (when === "after a reconnect") await client.whenConnected();
    await client.close({ timeoutMs: 20_000 });
    expect(server.leaks()).toEqual({ sessions: [], watches: [], ephemerals: [] });
  },
);
