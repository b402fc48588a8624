/**
 * The worker that freeze.test.ts suspends while it holds a lock. Every 20 ms it reports whether its lease is held. Once
 * it is not, the worker attempts a fenced write anyway, acquires the lock again, and exits.
 */
import { argv, env } from "node:process";
import { connect, type Lease } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { driverOfRun } from "../../support/by-driver/driver-of-run.ts";

export type Report =
  | { readonly kind: "acquired"; readonly token: string; readonly session: string }
  /** `at` is `performance.now()` just before the lease was checked. */
  | { readonly kind: "check"; readonly at: number; readonly isHeld: boolean }
  /** Error codes, or null if the write succeeded. */
  | { readonly kind: "refused"; readonly fenced: string | null; readonly pinned: string | null };

const [lockPath = "", guardedPath = ""] = argv.slice(2);

function print(report: Report): void {
  console.log(JSON.stringify(report));
}

async function codeOf(attempt: Promise<unknown>): Promise<string | null> {
  try {
    await attempt;
    return null;
  } catch (error) {
    return error instanceof Error && "code" in error ? String(error.code) : String(error);
  }
}

function isHeld(lease: Lease): boolean {
  try {
    lease.assertHeld();
    return true;
  } catch {
    return false;
  }
}

await using client = await connect(env["QUORATE_CONNECT"] ?? "", { ...driverOfRun, sessionTimeoutMs: 4_000 });
const mutex = new Mutex(client, lockPath);

async function acquire(): Promise<Lease> {
  const lease = await mutex.acquire();
  print({ kind: "acquired", token: String(lease.fencingToken), session: String(client.session.id) });
  return lease;
}

const lease = await acquire();
const { session } = client;
await new Promise<void>((resolve) => {
  const timer = setInterval(() => {
    const at = performance.now();
    const isStillHeld = isHeld(lease);
    print({ kind: "check", at, isHeld: isStillHeld });
    if (isStillHeld) return;
    clearInterval(timer);
    resolve();
  }, 20);
});
const fenced = codeOf(lease.transaction().set(guardedPath, "stale").commit());
const pinned = codeOf(session.set(guardedPath, "stale"));
print({ kind: "refused", fenced: await fenced, pinned: await pinned });
await lease.release();
await (await acquire()).release();
