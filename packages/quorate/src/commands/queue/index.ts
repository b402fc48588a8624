import { Command } from "commander";
import { addExamples } from "../../cli/command.ts";
import { takeItem, workOnItems } from "./consume.ts";
import { discardFailed, retryFailed } from "./dead-letters.ts";
import { listQueue } from "./list.ts";
import { putItems } from "./put.ts";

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
