import type { Command } from "./requests/commands.ts";
import type { Outcome } from "./requests/outcome.ts";
import type { Caller } from "./requests/request-context.ts";
import type { Session } from "./sessions/session-tracker.ts";

/** A client shows it to get its session back. */
export interface Claim {
  readonly sessionId: bigint;
  readonly password: Uint8Array;
  readonly timeoutMs: number;
}

/**
 * Decides on changes and sessions. A standalone server decides by itself, and calls back at once. A member of an ensemble asks its leader,
 * and calls back later, or never.
 */
export interface Authority {
  /** The server's role in its ensemble, as `srvr` reports it. */
  readonly mode: string;
  /** Whether anybody can decide. If not, the server turns clients away. */
  readonly isServing: boolean;
  /** The zxid that the server counts as reached without any transaction: for a leader, the start of its epoch. */
  readonly initialZxid: bigint;
  openSession(timeoutMs: number, opened: (session: Session) => void): void;
  /** Undefined: the session has ended, or its password differs. */
  resumeSession(claim: Claim, resumed: (session: Session | undefined) => void): void;
  closeSession(session: Session, closed: () => void): void;
  /** The server has heard from the client of a session. */
  touch(session: Session): void;
  /** Whether this server still serves the session, and no other one does. */
  serves(session: Session): boolean;
  change(command: Command, caller: Caller, request: unknown, changed: (outcome: Outcome) => void): void;
  /** Calls back once this server has every change that was decided before. */
  sync(done: () => void): void;
}
