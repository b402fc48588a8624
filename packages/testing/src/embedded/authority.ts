import type { Command } from "./requests/commands.ts";
import type { Outcome } from "./requests/outcome.ts";
import type { RequestContext } from "./requests/request-context.ts";
import type { Session } from "./sessions/session-tracker.ts";

/** The values that a client sends to resume its session. */
export interface ResumeRequest {
  readonly sessionId: bigint;
  readonly password: Uint8Array;
  readonly timeoutMs: number;
}

/**
 * Orders writes and manages sessions. A standalone server does this itself and calls back synchronously. An ensemble
 * member forwards to its leader and calls back later, or never.
 */
export interface Authority {
  /** The server's role in its ensemble, as `srvr` reports it. */
  readonly mode: string;
  /** False while writes cannot be ordered. The server then rejects connections. */
  readonly isServing: boolean;
  /**
   * The zxid that the server has reached before its first transaction. For a leader, this is the start of its epoch.
   */
  readonly initialZxid: bigint;
  openSession(timeoutMs: number, opened: (session: Session) => void): void;
  /** Calls back with undefined if the session has ended or the password is wrong. */
  resumeSession(claim: ResumeRequest, resumed: (session: Session | undefined) => void): void;
  closeSession(session: Session, closed: () => void): void;
  /** Records activity of the session's client. */
  touch(session: Session): void;
  /** Whether this server still owns the session. */
  serves(session: Session): boolean;
  change(command: Command, caller: RequestContext, request: unknown, changed: (outcome: Outcome) => void): void;
  /** Calls back once this server has applied all previously committed writes. */
  sync(done: () => void): void;
}
