import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { runUnderLease } from "../../src/cli/child.ts";
import { Interrupt } from "../../src/cli/interrupt.ts";
import { failureJson, Output } from "../../src/cli/output.ts";

test("runUnderLease() fails with status 123 and does not start the command if the lease is already lost", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  const lease = await new Mutex(client, "/l").acquire();
  await client.close();
  const interrupt = new Interrupt();
  try {
    const run = { out: new Output({ quiet: true }), signal: interrupt.signal, interrupt };
    // Starting this command would fail with a different status.
    const failure: unknown = await runUnderLease(run, lease, "/l", ["no-such-command"], 0).catch(
      (error: unknown) => error,
    );
    expect(failure).toMatchObject({ status: 123, message: "/l was lost before the command ran" });
    expect(JSON.parse(failureJson(failure))).toMatchObject({ error: { code: "LEASE_LOST" } });
  } finally {
    interrupt.close();
  }
});
