import { describeJsonError, LimitError, parseJson } from "@quorate/core/internal";
import { type Command, InvalidArgumentError, Option } from "commander";
import { awaitWrite, serverCommand, setConnectedAction } from "../../cli/command.ts";
import { UsageError } from "../../cli/exit-status.ts";
import { inputData } from "../../cli/input.ts";
import { decodeText } from "../../cli/input-text.ts";
import { parseDuration, parsePositive } from "../../cli/option-values.ts";
import { checkRecipePath } from "../../cli/recipe-path.ts";
import { safeLine } from "../../cli/safe-text.ts";

/** More items would not fit in one request, unless the server's limit is ten times the default. */
const maxLines = 100_000;

type Format = "json" | "text" | "bytes";

interface Options {
  readonly format: Format;
  readonly file?: string;
  readonly lines?: true;
  readonly priority?: number;
  readonly delay?: number;
  readonly maxItems?: number;
  readonly timeout?: number;
}

export function putItems(): Command {
  const command = serverCommand(
    {
      name: "put",
      arguments: [
        ["<path>", "the queue; created if missing"],
        ["[item]", "the item; omit to read --file or stdin"],
      ],
      summary: "Add an item, or one item per line",
      details:
        "Items must be JSON, which applications expect by default, unless --format says otherwise. Exits with status 2 on invalid input, or 9 if the response was lost and the outcome is unknown.",
      examples: [
        ['queue put /queues/mail \'{"to":"ada"}\'', "one item"],
        ["queue put /queues/files --lines --format text < names.txt", "add one item per line, atomically"],
        ["queue put /queues/mail --delay 1h --file reminder.json", "deliver in one hour at the earliest"],
      ],
    },
    (own) =>
      own
        .option("-f, --file <file>", "read the item from a file; - for stdin")
        .option("-l, --lines", "add one item per line, skipping empty lines")
        .addOption(
          new Option("--format <format>", "format of the items").choices(["json", "text", "bytes"]).default("json"),
        )
        .option("--priority <number>", "higher priorities are delivered first (default: 0)", parsePriority)
        .option("--delay <duration>", "delay before the item becomes available", parseDuration)
        .option("--max-items <number>", "block while the queue has this many items", parsePositive)
        .option("-t, --timeout <duration>", "how long to wait for capacity; forever if omitted", parseDuration),
  );
  return setConnectedAction<[string, string?], Options>(command, async (run, [path, argument], options) => {
    const { client, out, signal } = run;
    const { file, priority, delay, maxItems, timeout } = options;
    const data = await inputData(out, argument, file === undefined ? {} : { file });
    const items = itemsIn(Buffer.from(data ?? ""), options);
    await checkRecipePath(client, path, "queue", { signal, timeoutMs: timeout });
    const { Queue } = await import("@quorate/sync");
    const queue = new Queue<Uint8Array>(client, path, { codec: "bytes", maxItems });
    const putting = queue.putMany(items, { priority, delayMs: delay, timeoutMs: timeout, signal });
    const what = maxItems === undefined ? `putting into ${path}` : `waiting for capacity in ${path}`;
    await awaitWrite(out.progress(what, putting), "whether it was put");
    const text = `${items.length} ${items.length === 1 ? "item" : "items"} put into ${safeLine(path)}`;
    out.applied({ path, put: items.length }, () => out.line(text));
  });
}

/** @throws UsageError */
function itemsIn(data: Buffer, { format, lines }: Options): readonly Uint8Array[] {
  if (format === "bytes" && lines !== true) return [data];
  const text = decodeText(data, "the item");
  if (lines !== true) return [checked(text, format)];
  const items: Uint8Array[] = [];
  let number = 0;
  // If the lines end in LF, a lone CR is data.
  const linePattern = text.includes("\n") ? /([^\n]*?)(?:\r?\n|$)/g : /([^\r]*)(?:\r|$)/g;
  for (const [, line = ""] of text.matchAll(linePattern)) {
    number++;
    if (line !== "" && items.push(checked(line, format, number)) > maxLines) {
      throw new UsageError(
        `--lines puts all items in one transaction and accepts at most ${maxLines}: split the input`,
      );
    }
  }
  return items;
}

/** @param line the item's line in the input, with `--lines` */
function checked(text: string, format: Format, line?: number): Uint8Array {
  const name = line === undefined ? "the item" : `line ${line}`;
  try {
    if (format === "json") parseJson(text);
  } catch (cause) {
    if (cause instanceof LimitError) throw new UsageError(`${name} ${cause.message}`, { cause });
    const precedingLines = "\n".repeat((line ?? 1) - 1);
    const problem = text.trim() === "" ? "is empty" : `is not JSON: ${describeJsonError(precedingLines + text)}`;
    throw new UsageError(`${name} ${problem}; use --format text to add it unchanged`, { cause });
  }
  return Buffer.from(text);
}

/** @throws commander's InvalidArgumentError */
function parsePriority(text: string): number {
  if (/^[+-]?\d{1,4}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("Expected an integer from -9999 to 9999.");
}
