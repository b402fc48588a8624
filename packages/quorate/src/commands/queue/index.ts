import { Command } from "commander";
import { addExamples } from "../../cli/command.ts";
import { takeItem, workOnItems } from "./consume.ts";
import { discardFailed, retryFailed } from "./dead-letters.ts";
import { listQueue } from "./list.ts";
import { putItems } from "./put.ts";

export function queue(): Command {
  const command = new Command("queue")
    .summary("Share work: put items, run a command for each, see what failed")
    .description(
      "Small amounts of valuable work for several processes, as Queue of @quorate/sync keeps it. An item leaves the queue when its work is done, and comes back when its worker dies: each is worked on at least once.",
    );
  for (const sub of [putItems(), listQueue(), takeItem(), workOnItems(), retryFailed(), discardFailed()]) {
    command.addCommand(sub);
  }
  return addExamples(command, [
    ['queue put /queues/mail \'{"to":"ada"}\'', "something to do"],
    ["queue work /queues/mail -- ./send.sh", "run for each item, with the item on stdin"],
    ["queue list /queues/mail", "what waits, who has what, what failed"],
  ]);
}
