/** How far the C client lags behind the server's responses. */
export interface Backlog {
  /** Requests whose responses it has not processed. */
  readonly requests: number;
  /** Bytes of responses and watch events that it has not read. */
  readonly bytes: number;
}

/**
 * Submits requests to the C client in order, with backpressure. The C client processes only one response per turn of
 * the event loop, and the rest stay in memory. It may lag far enough to absorb a burst; beyond that, requests wait and
 * proceed at its pace.
 */
export class RequestPacer {
  readonly #backlog: () => Backlog;
  readonly #waiting: (() => void)[] = [];

  constructor(backlog: () => Backlog) {
    this.#backlog = backlog;
  }

  /** Runs the task after all earlier ones, as soon as the backlog allows. */
  enqueue(task: () => void): void {
    this.#waiting.push(task);
    this.advance();
  }

  /** Call when the C client has processed a response. */
  advance(): void {
    while (this.#waiting.length > 0 && !isTooFar(this.#backlog())) this.#waiting.shift()?.();
  }
}

const maxRequests = 50_000;
const maxBytes = 64 * 1024 * 1024;

function isTooFar({ requests, bytes }: Backlog): boolean {
  // The C client does not report when it has read a watch event, so a task that waited only for that could wait
  // forever.
  return requests > 0 && (requests >= maxRequests || bytes >= maxBytes);
}
