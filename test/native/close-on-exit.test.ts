import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { bundled } from "../support/process/bundled.ts";
import { RunningProcess } from "../support/process/running-process.ts";

test("closeOnExit deletes the ephemeral znodes of the native driver's session", async () => {
  await using server = await EmbeddedServer.start({ maxSessionTimeoutMs: 600_000 });
  await using client = await connect(server.connectString);
  const program = await bundled(new URL("workers/exiting.ts", import.meta.url));
  await using exiting = new RunningProcess(process.execPath, [program, server.connectString]);
  expect(await exiting.result).toMatchObject({ status: 7, stdout: "/ephemeral\n" });
  await eventually(async () => expect(await client.exists("/ephemeral")).toBeUndefined());
});
