import { mock } from "node:test";
import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { EmbeddedServer } from "@quorate/testing";
import { expect, onTestFinished, test } from "vitest";
import { captureWarnings } from "../../../../test/support/process/process-warnings.ts";

test.for(["before", "after"])(
  "a client runs in real time if node:test's timers are mocked %s connect()",
  async (when) => {
    captureWarnings(/MockTimers API is an experimental feature/);
    onTestFinished(() => mock.timers.reset());
    await using server = await EmbeddedServer.start();
    if (when === "before") mock.timers.enable();
    await using client = await connect(server.connectString);
    if (when === "after") mock.timers.enable();
    const lease = await new Mutex(client, "/lock").acquire();
    mock.timers.tick(3_600_000);
    await client.create("/a");
    lease.assertHeld();
    await expect(new Mutex(client, "/lock").acquire({ timeoutMs: 10 })).rejects.toMatchObject({ code: "TIMEOUT" });
    server.expireSession(client.session.id);
    await using _next = await new Mutex(client, "/other").acquire();
    expect(lease.signal.aborted).toBe(true);
  },
);
