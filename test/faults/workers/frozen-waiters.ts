/**
 * The worker that freeze.test.ts suspends while it waits for several locks, each with its own client. For each lock, it
 * reports whether the lease was valid when the callback started.
 */
import { argv, env } from "node:process";
import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { driverOfRun } from "../../support/by-driver/driver-of-run.ts";

export interface HoldReport {
  readonly path: string;
  readonly isHeld: boolean;
}

async function holdOnce(path: string): Promise<void> {
  await using client = await connect(env["QUORATE_CONNECT"] ?? "", { ...driverOfRun, sessionTimeoutMs: 4_000 });
  await new Mutex(client, path).run((lease) => {
    const report: HoldReport = { path, isHeld: performance.now() < lease.validUntil };
    console.log(JSON.stringify(report));
  });
}

await Promise.all(argv.slice(2).map(holdOnce));
