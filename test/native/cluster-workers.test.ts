import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { bundled } from "../support/process/bundled.ts";
import { RunningProcess } from "../support/process/running-process.ts";

test.for([
  "the default driver",
  "the native driver",
  "EmbeddedServer.start()",
  "FaultProxy.listen()",
  "PortReservation.take()",
  "quorate ui",
])("%s works in the workers of node:cluster without sharing a port", async (scenario) => {
  await using server = await EmbeddedServer.start();
  const program = await bundled(new URL("workers/clustered.ts", import.meta.url));
  await using primary = new RunningProcess(process.execPath, [program, scenario, String(server.port)]);
  const { status, stdout, stderr } = await primary.result;
  expect(status, stderr).toBe(0);
  const { results, sharedPorts } = JSON.parse(stdout) as { results: string[]; sharedPorts: number[] };
  expect(sharedPorts).toEqual([]);
  expect(new Set(results).size).toBe(2);
});
