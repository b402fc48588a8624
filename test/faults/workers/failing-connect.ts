/**
 * The worker of connect.test.ts. Fails to connect, reports the error and its remaining resources, and must exit on its
 * own.
 */
import { env } from "node:process";
import { ConnectError, connect } from "@quorate/core";
import { driverOfRun } from "../../support/by-driver/driver-of-run.ts";

export interface Report {
  readonly code: string;
  readonly message: string;
  readonly attempts: readonly { readonly server: string; readonly cause: string }[];
  /** The types of the resources that keep the process alive, excluding its output pipes. */
  readonly resources: readonly string[];
}

try {
  // Long enough for one round through all servers, including the unresponsive ones.
  await connect(env["QUORATE_CONNECT"] ?? "", { ...driverOfRun, attemptTimeoutMs: 2_000, connectTimeoutMs: 12_000 });
} catch (error) {
  if (!(error instanceof ConnectError)) throw error;
  // Destroyed handles are released at the end of the event loop's turn.
  for (let turn = 0; turn < 2; turn++) await new Promise((resolve) => setImmediate(resolve));
  const attempts = error.attempts.map(({ server, cause }) => ({ server, cause: cause.message }));
  const resources = process.getActiveResourcesInfo().filter((kind) => kind !== "PipeWrap");
  const report: Report = { code: error.code, message: error.message, attempts, resources };
  console.log(JSON.stringify(report));
}
