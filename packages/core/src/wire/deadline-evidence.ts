import { asleepSince, elapsedBetween, elapsedSince, now } from "../time/clock.ts";
import { pingIntervalMs } from "./heartbeat.ts";

/** What a deadline is computed from; see `DriverSession`. */
export interface Acknowledgement {
  readonly acknowledgedAt: number | undefined;
  readonly silentFrom: number | undefined;
}

/** See `SessionState`. */
interface Timeouts {
  readonly safeTimeoutMs: number;
  readonly marginMs: number;
}

/** A period longer than the ping interval in which the server may have received no request. */
interface Silence {
  readonly from: number;
  readonly to: number;
}

/**
 * What the responses of one session prove about its deadline. Its own getters are the latest acknowledgement, and a
 * holder relies on `atLastWrite` instead. All times are from `performance.now()`.
 */
export class DeadlineEvidence implements Acknowledgement {
  #isLastResponseProof = true;
  #acknowledgedAt: number | undefined;
  /** When the last response that confirmed the session arrived; 0 before the first. */
  #answeredAt = 0;
  /** The silences that the leader may not yet know have ended, oldest first. */
  #silences: Silence[] = [];
  #atLastWrite: Acknowledgement | undefined;
  /** The last write that took longer than those which were in flight when it was sent. */
  #slowestWrite: { readonly answeredAt: number; readonly latencyMs: number } | undefined;

  /** Whether the latest response confirmed the session. */
  get isLastResponseProof(): boolean {
    return this.#isLastResponseProof;
  }

  /** When the last acknowledged request was sent. Undefined until a quorum member responds. */
  get acknowledgedAt(): number | undefined {
    return this.#acknowledgedAt;
  }

  /** The start of the oldest silence. */
  get silentFrom(): number | undefined {
    return this.#silences[0]?.from;
  }

  /** The acknowledgement as it stood after the last response that came through the quorum. */
  get atLastWrite(): Acknowledgement | undefined {
    return this.#atLastWrite;
  }

  /** Each connection attempt records into a copy, because its responses must not count if another attempt wins. */
  copy(): DeadlineEvidence {
    const copy = new DeadlineEvidence();
    copy.#isLastResponseProof = this.#isLastResponseProof;
    copy.#acknowledgedAt = this.#acknowledgedAt;
    copy.#answeredAt = this.#answeredAt;
    copy.#silences = [...this.#silences];
    copy.#atLastWrite = this.#atLastWrite;
    copy.#slowestWrite = this.#slowestWrite;
    return copy;
  }

  /** Call it when the leader has restarted the session's timeout. */
  forgetSilences(): void {
    this.#silences = [];
  }

  /** Records that a quorum member has accepted a handshake. */
  recordHandshake(sentAt: number | undefined): void {
    this.#acknowledgedAt = sentAt;
  }

  /** Returns to an earlier value of `acknowledgedAt`, if the responses since then turn out to prove nothing. */
  revertTo(acknowledgedAt: number | undefined): void {
    this.#acknowledgedAt = acknowledgedAt;
  }

  /** Records a response that does not confirm the session. */
  recordNoProof(): void {
    this.#isLastResponseProof = false;
  }

  /**
   * Records that a response confirmed the session. A request sent after the local deadline proves nothing: in rare
   * cases a real server keeps the connection of an expired session open, and keeps responding to reads and pings on it.
   * Only the handshake of a new connection makes the server check with the leader.
   *
   * A follower responds on its own and reports the activity to the leader later. If it crashes or is partitioned first,
   * the leader counts the timeout from an earlier request. The margin covers that as long as requests are frequent. It
   * does not cover a silence, so each silence is kept until the server has been responding again for long enough.
   */
  recordAcknowledgement(timeouts: Timeouts, sentAt: number, answeredAt: number): void {
    this.#isLastResponseProof = true;
    const { safeTimeoutMs, marginMs } = timeouts;
    const acknowledgedAt = this.#acknowledgedAt;
    const silences = this.#silences;
    if (acknowledgedAt === undefined) return;
    const betweenRequestsMs = elapsedBetween(acknowledgedAt, sentAt);
    if (betweenRequestsMs > safeTimeoutMs - marginMs) return;
    // Requests delayed in the network show up only as a gap between responses. A server that responds late but steadily
    // causes no silence.
    const betweenResponsesMs = answeredAt - Math.max(this.#answeredAt, acknowledgedAt);
    this.#acknowledgedAt = Math.max(acknowledgedAt, sentAt);
    this.#answeredAt = answeredAt;
    while (silences[0] !== undefined && sentAt - silences[0].to >= leaderReportMs(timeouts)) silences.shift();
    const wasSilent = Math.max(betweenRequestsMs, betweenResponsesMs) > pingTolerance * pingIntervalMs(safeTimeoutMs);
    if (wasSilent) silences.push({ from: acknowledgedAt, to: answeredAt });
  }

  /**
   * Like `recordAcknowledgement()`, for a response that came through the quorum.
   *
   * A follower reports its sessions only in response to the leader's pings. While the leader's messages stall, it still
   * forwards writes, but reports nothing, and the responses then arrive together. So a write counts as having taken as
   * long as the slowest one that was in flight with it. A later write follows the overdue reports to the leader.
   */
  recordWriteAcknowledgement(timeouts: Timeouts, sentAt: number, answeredAt: number): void {
    this.recordAcknowledgement(timeouts, sentAt, answeredAt);
    const acknowledgedAt = this.#acknowledgedAt;
    const slowestWrite = this.#slowestWrite;
    if (acknowledgedAt === undefined) return;
    const latencyMs = answeredAt - sentAt;
    const overlappingMs = slowestWrite !== undefined && sentAt < slowestWrite.answeredAt ? slowestWrite.latencyMs : 0;
    if (latencyMs > overlappingMs) this.#slowestWrite = { answeredAt, latencyMs };
    const countedAt = Math.min(acknowledgedAt, answeredAt - overlappingMs);
    this.#atLastWrite = {
      acknowledgedAt: Math.max(countedAt, this.#atLastWrite?.acknowledgedAt ?? countedAt),
      silentFrom: this.silentFrom,
    };
  }

  /** For a server without a quorum, whose every acknowledgement proves as much as a write. */
  countLatestAsWrite(): void {
    this.#atLastWrite = { acknowledgedAt: this.#acknowledgedAt, silentFrom: this.silentFrom };
  }

  /**
   * A user's recipe can construct a lease long after the session's last write, and cannot wait in that constructor. The
   * old write would end a healthy session, so the lease relies on the latest ping for at most one ping interval.
   */
  allowTimeForFirstWrite({ safeTimeoutMs, marginMs }: Timeouts): void {
    const { acknowledgedAt, silentFrom } = this;
    if (acknowledgedAt === undefined) return;
    const allowedAt = now() + pingIntervalMs(safeTimeoutMs) - (safeTimeoutMs - marginMs);
    if (ageOf(this.#atLastWrite?.acknowledgedAt) <= ageOf(allowedAt)) return;
    this.#atLastWrite = { acknowledgedAt: Math.min(acknowledgedAt, allowedAt), silentFrom };
  }

  /**
   * The leader counts a shorter timeout from the handshake that granted it, not from the last write. So the deadline is
   * the earlier of the one so far and the one of that handshake.
   */
  keepEarlierDeadline(shorterByMs: number): void {
    const { atLastWrite, acknowledgedAt: latest = 0 } = this;
    const later = (at: number | undefined): number | undefined =>
      at === undefined ? undefined : Math.min(at + Math.max(0, shorterByMs - asleepSince(at)), latest);
    this.#atLastWrite = atLastWrite && {
      acknowledgedAt: later(atLastWrite.acknowledgedAt),
      silentFrom: later(atLastWrite.silentFrom),
    };
  }
}

/** The milliseconds since `at`; infinite if it is undefined. */
export function ageOf(at: number | undefined): number {
  return at === undefined ? Number.POSITIVE_INFINITY : elapsedSince(at);
}

/** A ping and its response may be 20% late before the gap counts as a silence. */
const pingTolerance = 1.2;

/**
 * How long the margin allows a follower to respond without reporting to the leader: the margin minus one ping interval,
 * but at least half of the margin.
 */
function leaderReportMs({ safeTimeoutMs, marginMs }: Timeouts): number {
  return Math.max(marginMs - pingIntervalMs(safeTimeoutMs), marginMs / 2);
}
