import { type Client, NoAuthError, NoNodeError, type WatchMode, type Znode, type ZnodeEvent } from "@quorate/core";
import { type Command, Option } from "commander";
import type { Run } from "../cli/command.ts";
import { doingConnected, serverCommand } from "../cli/command.ts";
import { dataInBrief, jsonData, safeLine } from "../cli/safe-text.ts";
import { isoTime, timeOfDay, wallClockMs } from "../cli/time.ts";

interface Options {
  readonly mode: WatchMode;
  readonly data?: true;
}

export function watch(): Command {
  const command = serverCommand(
    {
      name: "watch",
      arguments: [["<path>", "need not exist yet"]],
      summary: "Follow what happens to a znode and below it",
      details:
        "Until Ctrl-C, over reconnects and lost sessions. resync tells that something may have been missed while the connection was away.",
      examples: [
        ["watch /services", "the whole subtree, live"],
        ["watch /config/app --mode node --data", "one znode, with what it holds now"],
        ["watch / --json | jq .path", "for programs: one document a line"],
      ],
    },
    (own) =>
      own
        .addOption(
          new Option("-m, --mode <mode>", "what to follow")
            .choices(["node", "children", "recursive"])
            .default("recursive"),
        )
        .option("--data", "read what was created or changed, and show it"),
  );
  return doingConnected<[string], Options>(command, async (run, [path], { mode, data }) => {
    const { client, out, signal } = run;
    const events = client.watch(path, { mode, signal });
    await events.ready;
    out.note(`watching ${safeLine(path)}; Ctrl-C ends it`);
    await out.endless(tellAll(run, events, data === true));
  });
}

async function tellAll(
  { client, out, signal }: Run & { readonly client: Client },
  events: AsyncIterable<ZnodeEvent>,
  isRead: boolean,
): Promise<void> {
  for await (const event of events) {
    const isWritten = event.type === "created" || event.type === "dataChanged";
    const node = isRead && isWritten ? await client.get(event.path, { signal }).catch(unlessHidden) : undefined;
    const now = wallClockMs();
    const shown = {
      time: isoTime(now),
      type: event.type,
      path: event.path,
      ...(node === undefined ? {} : { ...jsonData(node.data), version: node.stat.version }),
    };
    const content = node === undefined ? "" : `  ${dataInBrief(node.data)}`;
    out.event(shown, `${out.colors.dim(timeOfDay(now))}  ${event.type.padEnd(15)}  ${safeLine(event.path)}${content}`);
  }
}

/** The znode went before the client could read it, or the client may not read it: older servers report such znodes too. */
export function unlessHidden(error: unknown): Znode | undefined {
  if (error instanceof NoNodeError || error instanceof NoAuthError) return undefined;
  throw error;
}
