import { elapsedBetween } from "../time/clock.ts";
import { pingEveryMs } from "./heartbeat.ts";

/** The driver's data about its session: enough to resume it at any server. */
export interface Ticket {
  /** 0 before the first handshake. */
  sessionId: bigint;
  /** Secret: with it, anyone can take the session over. */
  password: Uint8Array;
  /** Milliseconds; 0 before the first handshake. */
  negotiatedTimeoutMs: number;
  /** How much earlier than the servers the client gives the session up, milliseconds. */
  marginMs: number;
  /** The highest zxid of a reply: a server that is behind must not serve this session. */
  lastZxid: bigint;
  /**
   * Whether a server of the quorum has served this session. If a read-only server opened it, that server alone knows it, and the client asks the
   * quorum for a new one instead. Nothing is lost with the old one: a read-only server creates no ephemeral znodes.
   */
  resumable: boolean;
  /** `performance.now()` of the moment the last acknowledged request was sent. */
  acknowledgedAt: number | undefined;
  /** `performance.now()` of the last answer that confirmed the session; 0 before the first. */
  answeredAt: number;
  /** The silences whose end the leader may not have heard of, the oldest first. */
  silences: Silence[];
}

/** A time in which the server may have had no request, and which is longer than the time between two pings. Moments by `performance.now()`. */
interface Silence {
  readonly from: number;
  readonly to: number;
}

export function blankTicket(): Ticket {
  return {
    sessionId: 0n,
    password: new Uint8Array(16),
    negotiatedTimeoutMs: 0,
    marginMs: 0,
    lastZxid: 0n,
    resumable: false,
    acknowledgedAt: undefined,
    answeredAt: 0,
    silences: [],
  };
}

/**
 * Notes that an answer confirmed the session. A request that left after the local deadline proves nothing: real servers rarely keep the
 * connection of an expired session, and go on answering reads and heartbeats over it. Only the handshake of a new connection makes them ask the
 * leader.
 *
 * A follower answers by itself, and tells the leader later. If it dies or is cut off first, the leader counts from an earlier request. The margin
 * covers that while requests follow each other closely. It does not cover a silence, so the ticket keeps each one until the server has gone on
 * answering for long enough.
 */
export function confirm(ticket: Ticket, sentAt: number, answeredAt: number): void {
  const { acknowledgedAt, negotiatedTimeoutMs, marginMs, silences } = ticket;
  if (acknowledgedAt === undefined) return;
  const betweenRequestsMs = elapsedBetween(acknowledgedAt, sentAt);
  if (betweenRequestsMs > negotiatedTimeoutMs - marginMs) return;
  // Requests that hang on their way show only in the answers. A server that answers late but steadily has no silence.
  const betweenAnswersMs = answeredAt - Math.max(ticket.answeredAt, acknowledgedAt);
  ticket.acknowledgedAt = Math.max(acknowledgedAt, sentAt);
  ticket.answeredAt = answeredAt;
  while (silences[0] !== undefined && sentAt - silences[0].to >= toldWithinMs(ticket)) silences.shift();
  const wasSilent = Math.max(betweenRequestsMs, betweenAnswersMs) > latePing * pingEveryMs(negotiatedTimeoutMs);
  if (wasSilent) silences.push({ from: acknowledgedAt, to: answeredAt });
}

/** A ping's timer and its answer may take a fifth longer before that counts as a silence. */
const latePing = 1.2;

/** How long a member can answer without telling the leader, by the margin: the part that the time between two pings leaves, but at least half. */
function toldWithinMs({ negotiatedTimeoutMs, marginMs }: Ticket): number {
  return Math.max(marginMs - pingEveryMs(negotiatedTimeoutMs), marginMs / 2);
}
