import { type Client, type Lease, LeaseLostError, QuorateError } from "@quorate/core";
import { pause } from "@quorate/core/internal";
import type { Seeded } from "../../faults/support/seeded.ts";
import { type Log, now } from "./log.ts";
import type { pathsOf } from "./paths.ts";

export interface HoldOptions {
  readonly log: Log;
  readonly number: number;
  /** The id of the hold, which is written to the register. */
  readonly id: string;
  readonly lease: Lease;
  readonly paths: ReturnType<typeof pathsOf>;
  /** The client that acquired the lease. */
  readonly client: Client;
  /** A client whose session is independent of the lease. */
  readonly witness: Client;
  readonly random: Seeded;
  readonly durationMs: number;
}

/** The errors that a read or an unfenced write may reject with while servers fail and recover. */
const expected = new Set(["CONNECTION_LOSS", "TIMEOUT", "SESSION_EXPIRED"]);

const abortWithinMs = 10_000;
const longMs = 500;

/** Whether the lease reports itself valid now. */
export function isAlive(lease: Lease): boolean {
  if (lease.signal.aborted) return false;
  try {
    lease.assertHeld();
    return true;
  } catch (error) {
    if (error instanceof LeaseLostError) return false;
    throw error;
  }
}

/**
 * Holds a lease for a while or until it is lost. It reads the register, and then repeatedly records that the lease is
 * valid and makes fenced writes.
 */
export async function hold(options: HoldOptions): Promise<void> {
  const { lease, random, durationMs } = options;
  await read(options);
  const until = performance.now() + durationMs;
  let writes = 0;
  do {
    await claim(options);
    if (writes === 0 || random.float() < 0.3) await writeFenced(options, ++writes);
    await pause(random.between(1, Math.min(60, durationMs)));
  } while (performance.now() < until && !lease.signal.aborted);
  await claim(options);
  await waitForAbortIfLost(lease);
  // Simulates the last write of a long job, or the write of a holder that missed the loss of its lease.
  if (durationMs > longMs || lease.signal.aborted) await writeFenced(options, ++writes);
}

/** Reads the register without a sync. It must be the first request, because a write brings the server up to date. */
async function read({ log, number, lease, paths, client }: HoldOptions): Promise<void> {
  if (!isAlive(lease)) return;
  try {
    const { stat } = await client.get(paths.register, { timeoutMs: 2_000 });
    if (isAlive(lease)) log.add({ kind: "read", hold: number, zxid: String(stat.mzxid) });
  } catch (error) {
    if (!(error instanceof QuorateError && expected.has(error.code))) throw error;
  }
}

/** An invalid lease must abort its signal, unless responses that were still unread make it valid again. */
async function waitForAbortIfLost(lease: Lease): Promise<void> {
  const deadlineMs = performance.now() + abortWithinMs;
  while (!lease.signal.aborted && !isAlive(lease)) {
    if (performance.now() > deadlineMs) throw new Error("the lease is lost, but its signal has not aborted");
    await pause(10);
  }
}

/**
 * Makes an unfenced write through the witness's session. If the lease is still valid when the response arrives, it was
 * also valid when the servers applied the write, so the write's zxid marks a moment at which the lease was held.
 */
async function claim({ log, number, id, lease, paths, witness }: HoldOptions): Promise<void> {
  if (!isAlive(lease)) return;
  try {
    const { mzxid } = await witness.set(paths.claims, id, { timeoutMs: 2_000 });
    const at = now();
    if (isAlive(lease)) log.add({ kind: "alive", at, hold: number, zxid: String(mzxid) });
  } catch (error) {
    if (!(error instanceof QuorateError && expected.has(error.code))) throw error;
  }
}

/** Makes a fenced write to the register. The same transaction creates its entry. */
async function writeFenced({ log, number, id, lease, paths }: HoldOptions, write: number): Promise<void> {
  const content = JSON.stringify({ hold: id, write, token: String(lease.fencingToken) });
  const wasValid = isAlive(lease);
  log.add({ kind: "writing", hold: number, write });
  try {
    const [set] = await lease
      .transaction()
      .set(paths.register, content)
      .create(`${paths.entries}/e-`, content, { mode: "persistent-sequential" })
      .commit({ timeoutMs: 10_000 });
    if (set?.op !== "set") throw new Error("the first result of the transaction is not that of its set");
    const { mzxid, version } = set.stat;
    log.add({ kind: "written", hold: number, write, zxid: String(mzxid), version });
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    const isLost = error instanceof LeaseLostError;
    if (!isLost && !expected.has(error.code)) throw error;
    const isRejected = isLost || ("outcome" in error && error.outcome === "not-applied");
    const code = isLost && wasValid && error.reason === "node-deleted" ? "fenced" : error.code;
    log.add({ kind: "not-written", hold: number, write, isRejected, code });
  }
}
