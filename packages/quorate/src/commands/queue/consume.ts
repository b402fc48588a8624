import { type QuorateError, TimeoutError } from "@quorate/core";
import type { QueueItem } from "@quorate/sync";
import { type Command, Option } from "commander";
import { addHoldingOptions, type HoldingOptions, runHolding } from "../../cli/child.ts";
import { doingConnected, type Run, serverCommand, written } from "../../cli/command.ts";
import { CommandError, codeOf, ExitStatus } from "../../cli/exit-status.ts";
import { parseDuration, parsePositive } from "../../cli/option-values.ts";
import { jsonData, safeLine, shownData } from "../../cli/safe-text.ts";

interface Options {
  readonly timeout?: number;
}

export function takeItem(): Command {
  const command = serverCommand(
    {
      name: "take",
      arguments: [["<path>", "the queue"]],
      summary: "Print an item, and take it out of the queue",
      details:
        "Waits until there is one. It is taken out when it has been printed: if that fails it stays. For work that can fail take queue work. Status 7 if none came in time, 9 if the answer was lost: it may be handed out again.",
      examples: [
        ["queue take /queues/mail", "the next one, however long it takes"],
        ["queue take /queues/mail --timeout 1s", "not longer than that"],
      ],
    },
    (own) => own.option("-t, --timeout <duration>", "how long to wait for one; without it, for ever", parseDuration),
  );
  return doingConnected<[string], Options>(command, async ({ client, out, signal }, [path], { timeout }) => {
    const { Queue } = await import("@quorate/sync");
    const queue = new Queue<Uint8Array>(client, path, { codec: "bytes" });
    await using item = await out.progress(`waiting for an item of ${path}`, queue.take({ signal, timeoutMs: timeout }));
    const { id, priority, attempts, value } = item;
    if (out.isJson) out.result({ id, priority, attempts, ...jsonData(value) }, () => {});
    else if (out.isTerminal) out.line(shownData(value));
    else out.bytes(value);
    // If nobody has read the item, it goes back to the queue.
    if (await out.isDelivered()) await written(item.ack(), "whether it was taken out: it may be handed out again");
  });
}

interface Options extends HoldingOptions {
  readonly maxAttempts: number;
  readonly retryAfter: number;
  readonly untilIdle?: number;
}

type Item = QueueItem<Uint8Array>;

export function workOnItems(): Command {
  const command = serverCommand(
    {
      name: "work",
      arguments: [
        ["<path>", "the queue"],
        ["<command...>", "after --"],
      ],
      summary: "Run a command for each item",
      details:
        "One after the other, with the item on stdin: run it on several machines, or several times, to have more done at once. An item is done when the command ends with 0. Else it is given back, and set aside with the failed ones after --max-attempts. The command finds QUORATE_PATH, QUORATE_ITEM, QUORATE_ATTEMPT and QUORATE_FENCING_TOKEN in its environment. If the item is lost, as with the session, it gets SIGTERM, and SIGKILL after --kill-after. Ctrl-C is passed on to it: an item that it does not finish then is given back at once.",
      examples: [
        ["queue work /queues/mail -- ./send.sh", "until Ctrl-C"],
        ["queue work /queues/mail --until-idle 5s -- ./send.sh", "what there is; status 1 if the command failed"],
        ["queue work /queues/mail --retry-after 5m --max-attempts 10 -- ./send.sh", "for a server that may be down"],
      ],
    },
    (own) =>
      addHoldingOptions(own)
        .option("--max-attempts <number>", "after so many an item is set aside", parsePositive, 5)
        .addOption(
          new Option("--retry-after <duration>", "an item whose command failed is not to be had before")
            .argParser(parseDuration)
            .default(1000, "1s"),
        )
        .option("--until-idle <duration>", "end when no item came for so long; without it, never", parseDuration),
  );
  return doingConnected<[string, string[]], Options>(command, async (run, [path, line], options) => {
    const { client, out, signal } = run;
    const { Queue } = await import("@quorate/sync");
    const { id, maxAttempts, untilIdle } = options;
    const queue = new Queue<Uint8Array>(client, path, { codec: "bytes", maxAttempts, id });
    out.note(`working on ${safeLine(path)}`);
    let hasFailed = false;
    const work = async (): Promise<void> => {
      for await (const item of queue.consume({ signal, timeoutMs: untilIdle })) {
        if (!(await isDone(run, item, path, line, options))) hasFailed = true;
      }
    };
    await out.endless(work).catch((error: unknown) => {
      if (!(error instanceof TimeoutError)) throw error;
    });
    return signal.aborted ? undefined : hasFailed ? ExitStatus.no : ExitStatus.ok;
  });
}

/** Runs the command for an item. When this returns, the process no longer holds the item, whether or not the command succeeded. */
async function isDone(run: Run, item: Item, path: string, line: readonly string[], options: Options): Promise<boolean> {
  const { out, signal } = run;
  const name = `item ${safeLine(item.id)}`;
  const env = { QUORATE_ITEM: item.id, QUORATE_ATTEMPT: String(item.attempts) };
  try {
    const status = await runHolding(run, item, path, line, options.killAfter, { env, input: item.value });
    if (status === 0) {
      await item.ack();
      return true;
    }
    const isLast = item.attempts >= options.maxAttempts;
    await item.release(signal.aborted ? {} : { delayMs: options.retryAfter });
    const fate = isLast ? "set aside" : "given back";
    out.warn(`${name}: the command ended with ${status}; ${fate} after attempt ${item.attempts}`);
  } catch (error) {
    const isLost =
      (error instanceof CommandError && error.status === ExitStatus.leaseLost) || codeOf(error) === "LEASE_LOST";
    const isUnknown = (error as QuorateError & { readonly outcome?: unknown }).outcome === "unknown";
    if (!isLost && !isUnknown) throw error;
    const fate = isLost
      ? "lost before it was done: it is handed out again"
      : "unknown whether it is out of the queue: it may be handed out again";
    out.warn(`${name}: ${fate}`);
  }
  return false;
}
