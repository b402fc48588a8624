import { Command } from "commander";
import { addExamples } from "../../cli/command.ts";
import { takeItem, workOnItems } from "./consume.ts";
import { discardFailed, retryFailed } from "./dead-letters.ts";
import { listQueue } from "./list.ts";
import { putItems } from "./put.ts";

/**
 * A missing or empty znode counts as an empty queue. `work --until-idle` exits with 1 if an attempt has failed.
 * `work` exits with 125, 126 or 127 if its child cannot start.
 *
 * `retry` and `discard` accept job ids or item ids, and change nothing if an id is ambiguous. `retry --all --json`
 * lists the items whose key is taken in `skipped`. It omits `items` and `skipped` if it cannot determine them after the
 * retry.
 */
export function queue(): Command {
  const command = new Command("queue")
    .summary("Add, process and inspect the items of a work queue")
    .description(
      "A low-volume work queue, compatible with Queue in @quorate/sync. An item is removed when its work succeeds, and delivered again if its worker dies, so each item is processed at least once.",
    );
  for (const sub of [putItems(), listQueue(), takeItem(), workOnItems(), retryFailed(), discardFailed()]) {
    command.addCommand(sub);
  }
  return addExamples(command, [
    ['queue put /queues/mail \'{"to":"ada"}\'', "add an item"],
    ["queue work /queues/mail -- ./send.sh", "run a command for each item, with the item on stdin"],
    ["queue list /queues/mail", "show ready, claimed and dead-lettered items"],
  ]);
}
