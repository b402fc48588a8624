import { timers } from "../time/timers.ts";
import { pingIntervalMs } from "./heartbeat.ts";
import type { SessionState } from "./session-state.ts";

/** The server does not process more requests concurrently either (zookeeper.globalOutstandingLimit). */
const maxRequests = 1000;
/** The size of the window until responses show that the server can take more. */
const minBytes = 1024 * 1024;

/** One write whose last response has not arrived. */
interface SocketWrite {
  unanswered: number;
  readonly bytes: number;
  /** The bytes in flight just after this write. The server has processed them all when it responds to the write. */
  readonly backlogBytes: number;
  readonly sentAt: number;
}

/**
 * Limits the requests in flight. A response only proves that the session was alive when its request was sent, and the
 * server responds in order, also to pings. After an unlimited burst, no response would confirm the session in time.
 * The window holds 1,000 requests, and as many bytes as the server last processed in one ping interval.
 */
export class SendWindow {
  readonly #session: Pick<SessionState, "safeTimeoutMs">;
  readonly #writes: SocketWrite[] = [];
  #requests = 0;
  #bytes = 0;
  #maxBytes = minBytes;

  constructor(session: Pick<SessionState, "safeTimeoutMs">) {
    this.#session = session;
  }

  hasCapacity(requests: number): boolean {
    return this.#requests + requests <= maxRequests && this.#bytes < this.#maxBytes;
  }

  sent(requests: number, bytes: number, sentAt: number): void {
    if (requests === 0) return;
    this.#requests += requests;
    this.#bytes += bytes;
    this.#writes.push({ unanswered: requests, bytes, backlogBytes: this.#bytes, sentAt });
  }

  /** Call once for the response to each request. */
  responseReceived(): void {
    const write = this.#writes[0];
    if (write === undefined) return;
    this.#requests--;
    if (--write.unanswered > 0) return;
    this.#writes.shift();
    this.#bytes -= write.bytes;
    this.#maxBytes = this.#measure(write);
  }

  #measure({ backlogBytes, sentAt }: SocketWrite): number {
    // The response time of a small backlog says nothing about the bandwidth.
    if (backlogBytes < minBytes / 2) return minBytes;
    const bytesPerMs = backlogBytes / Math.max(1, timers.performance.now() - sentAt);
    return Math.max(minBytes, bytesPerMs * pingIntervalMs(this.#session.safeTimeoutMs));
  }
}
