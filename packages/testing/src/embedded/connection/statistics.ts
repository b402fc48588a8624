import type { WireOp } from "../../proxy/reply-drop.ts";
import { serverTimeMs } from "../clock.ts";

/** Counts packets for the four-letter words. */
export class PacketCounts {
  received = 0;
  sent = 0;

  reset(): void {
    this.received = 0;
    this.sent = 0;
  }
}

/** The counters of one connection, and its last request. */
export class ConnectionStats extends PacketCounts {
  readonly establishedAt: number = serverTimeMs();
  lastOperation = "NA";
  lastXid = -1;
  lastZxid = 0n;
  lastReplyAt = 0;

  override reset(): void {
    super.reset();
    this.lastOperation = "NA";
    this.lastXid = -1;
    this.lastZxid = -1n;
    this.lastReplyAt = 0;
  }

  replied(operation: string, xid: number, zxid: bigint): void {
    this.lastOperation = operation;
    this.lastXid = xid;
    this.lastZxid = zxid;
    this.lastReplyAt = serverTimeMs();
  }
}

/**
 * Why the server closed a connection.
 *
 * - `garbage`: the client sent bytes that are not a valid frame.
 * - `handshake`: the first frame was not a valid connect request.
 * - `malformed-request`: this server version does not support the request.
 * - `slow-reader`: the client did not read its responses or events.
 * - `half-open`: the handshake timed out.
 * - `auth`: authentication failed.
 * - `refused`: the server rejected the handshake.
 * - `expired`: the session expired.
 * - `moved`: the session was resumed on another connection.
 * - `closed`: the client closed it.
 * - `lever`: a test injected the fault.
 */
export type DropReason =
  | "garbage"
  | "handshake"
  | "malformed-request"
  | "slow-reader"
  | "half-open"
  | "auth"
  | "refused"
  | "expired"
  | "moved"
  | "closed"
  | "lever";

const none: Readonly<Record<DropReason, number>> = {
  garbage: 0,
  handshake: 0,
  "malformed-request": 0,
  "slow-reader": 0,
  "half-open": 0,
  auth: 0,
  refused: 0,
  expired: 0,
  moved: 0,
  closed: 0,
  lever: 0,
};

/** Counts dropped connections by reason. */
export class DropCounts {
  readonly #counts: Record<DropReason, number> = { ...none };

  count(reason: DropReason): void {
    this.#counts[reason]++;
  }

  get all(): Readonly<Record<DropReason, number>> {
    return { ...this.#counts };
  }
}

/**
 * The names that `cons` prints for the last operation (`lop`), as in org.apache.zookeeper.server.FinalRequestProcessor.
 */
const names: Partial<Record<WireOp, string>> = {
  create: "CREA",
  create2: "CREA",
  createContainer: "CREA",
  createTtl: "CREA",
  delete: "DELE",
  exists: "EXIS",
  getData: "GETD",
  setData: "SETD",
  getAcl: "GETA",
  setAcl: "SETA",
  getChildren: "GETC",
  getChildren2: "GETC",
  sync: "SYNC",
  multi: "MULT",
  multiRead: "MLTR",
  addWatch: "ADDW",
  checkWatches: "CHKW",
  removeWatches: "REMW",
  getEphemerals: "GETE",
  getAllChildrenNumber: "GETACN",
  whoAmI: "HOMI",
  ping: "PING",
  setWatches: "SETW",
  setWatches2: "STW2",
};

/** A rejected write is reported as `NA`. */
const changes: ReadonlySet<string> = new Set(["CREA", "DELE", "SETD", "SETA"]);

export function lastOperation(operation: WireOp | "unknown", err: number): string {
  const name = operation === "unknown" ? undefined : names[operation];
  return name === undefined || (err !== 0 && changes.has(name)) ? "NA" : name;
}
