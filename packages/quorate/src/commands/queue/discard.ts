import type { Command } from "commander";
import { serverCommand } from "../../shared/command.ts";
import { doingWithFailed } from "./failed.ts";

export function discardFailed(): Command {
  const command = serverCommand(
    {
      name: "discard",
      arguments: [
        ["<path>", "the queue"],
        ["[item...]", "as queue list names them"],
      ],
      summary: "Delete failed items for good",
      details: "Status 3 if one is not there: then none is deleted.",
      examples: [
        ['queue discard /queues/mail "$ITEM"', "one of them"],
        ["queue discard /queues/mail --all", "all of them"],
      ],
    },
    (own) => own.option("--all", "all that failed"),
  );
  return doingWithFailed(command, "deleted", (failed, id, callOptions) => failed.delete(id, callOptions));
}
