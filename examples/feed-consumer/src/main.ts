import { connect } from "@quorate/core";
import { consume } from "./consumer.ts";
import { orders } from "./feed.ts";

/** Runs two consumers. The leader shuts down after three events, and the other one continues with the next event. */
export async function main(servers: string): Promise<void> {
  const consumers = ["consumer-1", "consumer-2"].map(async (id) => {
    await using client = await connect(servers);
    let handled = 0;
    await consume(client, {
      id,
      feed: orders,
      handle: (event, term) => {
        console.log(`${id} handles ${event.data}, fencing token ${term.fencingToken}`);
        handled += 1;
        if (handled === 3) void client.shutdown(); // a service does this on SIGTERM
      },
    });
    console.log(`${id} has shut down`);
  });
  await Promise.all(consumers);
}
