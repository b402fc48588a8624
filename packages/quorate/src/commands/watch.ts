import { NoAuthError, NoNodeError, type WatchMode, type Znode, type ZnodeEvent } from "@quorate/core";
import { jsonData } from "@quorate/core/internal";
import { type Command, Option } from "commander";
import { type Connected, serverCommand, setConnectedAction } from "../cli/command.ts";
import { previewData } from "../cli/data-text.ts";
import { safeLine } from "../cli/safe-text.ts";
import { isoTime, timeOfDay, wallClockMs } from "../cli/time.ts";

interface Options {
  readonly mode: WatchMode;
  readonly data?: true;
}

export function watch(): Command {
  const command = serverCommand(
    {
      name: "watch",
      arguments: [["<path>", "the znode; need not exist yet"]],
      summary: "Print changes to a znode and its descendants",
      details:
        "Runs until Ctrl-C, across reconnects and session expiry. A resync event means that changes may have been missed while disconnected.",
      examples: [
        ["watch /services", "watch the whole subtree"],
        ["watch /config/app --mode node --data", "watch one znode and print its data"],
        ["watch / --json | jq .path", "one JSON document per line"],
      ],
    },
    (own) =>
      own
        .addOption(
          new Option("-m, --mode <mode>", "what to watch")
            .choices(["node", "children", "recursive"])
            .default("recursive"),
        )
        .option("--data", "read and print the data of created and changed znodes"),
  );
  return setConnectedAction<[string], Options>(command, async (run, [path], { mode, data }) => {
    const { client, out, signal } = run;
    const events = client.watch(path, { mode, signal });
    await events.ready;
    out.note(`watching ${safeLine(path)}; press Ctrl-C to stop`);
    await out.withoutProgress(printEvents(run, events, data === true));
  });
}

async function printEvents(
  { client, out, signal }: Connected,
  events: AsyncIterable<ZnodeEvent>,
  isRead: boolean,
): Promise<void> {
  for await (const event of events) {
    const isWritten = event.type === "created" || event.type === "dataChanged";
    const node = isRead && isWritten ? await client.get(event.path, { signal }).catch(ignoreUnreadable) : undefined;
    const now = wallClockMs();
    const json = {
      time: isoTime(now),
      type: event.type,
      path: event.path,
      ...(node === undefined ? {} : { ...jsonData(node.data), version: node.stat.version }),
    };
    const content = node === undefined ? "" : `  ${previewData(node.data)}`;
    out.event(json, `${out.colors.dim(timeOfDay(now))}  ${event.type.padEnd(15)}  ${safeLine(event.path)}${content}`);
  }
}

/**
 * Ignores a znode that was deleted before the read, or that lacks read permission. Older servers send events for such
 * znodes.
 */
export function ignoreUnreadable(error: unknown): Znode | undefined {
  if (error instanceof NoNodeError || error instanceof NoAuthError) return undefined;
  throw error;
}
