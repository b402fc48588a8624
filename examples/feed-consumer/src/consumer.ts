import type { Client } from "@quorate/core";
import { LeaderLatch, type Term } from "@quorate/leader";
import type { Feed, FeedEvent } from "./feed.ts";

const positionPath = "/feed-position";

export interface ConsumerOptions {
  readonly id: string;
  readonly feed: Feed;
  /**
   * Must be idempotent: after a failure, the next leader repeats the events whose position was not saved. Pass
   * `term.signal` to slow calls, and `term.fencingToken` to any system that the handler writes to.
   */
  readonly handle: (event: FeedEvent, term: Term) => Promise<void> | void;
}

/** Consumes the feed in one process at a time, until the client drains. The next leader resumes at the saved position. */
export async function consume(client: Client, { id, feed, handle }: ConsumerOptions): Promise<void> {
  // After an error, such as a lost response, the latch hands over and rejoins the election after a backoff.
  await new LeaderLatch(client, "/leaders/feed", { id, onError: "restart" }).run(async (term) => {
    if (!(await client.exists(positionPath))) await term.transaction().create(positionPath, "0").commit();
    const { data } = await client.get(positionPath);
    let position = Number(Buffer.from(data ?? []).toString());

    while (!term.signal.aborted) {
      const event = await feed.next(position, term.signal);
      term.assertHeld(); // checks the lease deadline: a paused process may have been replaced
      await handle(event, term);
      position = event.position;
      // The transaction is fenced, so a former leader cannot overwrite its successor's position.
      await term.transaction().set(positionPath, String(position)).commit();
    }
  });
}
