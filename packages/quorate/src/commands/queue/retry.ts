import type { Command } from "commander";
import { serverCommand } from "../../shared/command.ts";
import { doingWithFailed } from "./failed.ts";

export function retryFailed(): Command {
  const command = serverCommand(
    {
      name: "retry",
      arguments: [
        ["<path>", "the queue"],
        ["[item...]", "as queue list names them"],
      ],
      summary: "Put failed items back into the queue",
      details:
        "At the end of their priority, with no attempts counted. Status 3 if one is not there: then none is put back.",
      examples: [
        ["queue retry /queues/mail --all", "when what was wrong is mended"],
        ['queue retry /queues/mail "$ITEM"', "one of them"],
      ],
    },
    (own) => own.option("--all", "all that failed"),
  );
  return doingWithFailed(command, "put back", (failed, id, callOptions) => failed.retry(id, callOptions));
}
