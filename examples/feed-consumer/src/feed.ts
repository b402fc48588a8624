import { setTimeout as sleep } from "node:timers/promises";

export interface FeedEvent {
  readonly position: number;
  readonly data: string;
}

export interface Feed {
  /** Waits for the first event after this position. */
  next(position: number, signal: AbortSignal): Promise<FeedEvent>;
}

/** A simulated feed. Replace it with a long poll, or with your database's change stream. */
export const orders: Feed = {
  async next(position, signal) {
    await sleep(100, undefined, { signal });
    return { position: position + 1, data: `order ${position + 1}` };
  },
};
