import type { AtomicCounter, CounterChange, CounterLayout } from "@quorate/sync";
import { Command, InvalidArgumentError, Option } from "commander";
import { addExamples, awaitWrite, type Connected, serverCommand, setConnectedAction } from "../cli/command.ts";
import { encodedPathHint } from "../cli/encoded-path.ts";
import { ExitStatus } from "../cli/exit-status.ts";
import { checkRecipePath } from "../cli/recipe-path.ts";
import type { Run } from "../cli/run.ts";
import { safeLine } from "../cli/safe-text.ts";

interface Options {
  readonly layout?: CounterLayout;
}

interface SetOptions extends Options {
  readonly if?: bigint;
}

export function counter(): Command {
  const command = new Command("counter")
    .summary("Read, increment and set an atomic counter")
    .description(
      "A 64-bit integer in one znode, compatible with AtomicCounter in @quorate/sync and Apache Curator's DistributedAtomicLong. Concurrent updates are never lost or applied twice.",
    );
  for (const sub of [get(), add(), set()]) command.addCommand(sub);
  return addExamples(command, [
    ["counter add /counters/builds", "increment, and print the new value"],
    ["counter get /counters/builds", "print the current value"],
    ["counter set /counters/builds 0", "reset to 0"],
  ]);
}

function get(): Command {
  const command = serverCommand(
    {
      name: "get",
      arguments: [["<path>", "the counter"]],
      summary: "Print the value",
      details: "If the znode does not exist, prints 0 and a note on stderr.",
      examples: [["counter get /counters/builds", "print the value in decimal"]],
    },
    addLayout,
  );
  return setConnectedAction<[string], Options>(command, async (run, [path], options) => {
    const { client, out, signal } = run;
    const value = await (await openCounter(run, path, options)).get({ signal });
    const exists = value !== 0n || (await client.exists(path, { signal })) !== undefined;
    if (!exists) out.note(`${safeLine(path)} does not exist yet${await encodedPathHint(run, path)}`);
    out.result({ path, value, exists }, () => out.line(String(value)));
  });
}

function add(): Command {
  const command = serverCommand(
    {
      name: "add",
      arguments: [
        ["<path>", "the counter; created if missing"],
        ["[amount]", "an integer, possibly negative; default 1", parseInteger],
      ],
      summary: "Add to the counter and print the new value",
      details: `${unknownDetails} On overflow, exits with status 8 and writes nothing.`,
      examples: [
        ["counter add /counters/builds", "get a unique number"],
        ["counter add /counters/credit -5", "subtract 5"],
        ["counter add /counters/ids 100 --json | jq -r .before", "reserve a block of 100 numbers"],
      ],
    },
    addLayout,
  );
  return setConnectedAction<[string, bigint?], Options>(command, async (run, [path, amount = 1n], options) => {
    await checkRecipePath(run.client, path, "counter", { signal: run.signal });
    const adding = (await openCounter(run, path, options)).add(amount, { signal: run.signal });
    printChange(run, path, await awaitWrite(adding, "whether it was added"));
  });
}

function set(): Command {
  const command = serverCommand(
    {
      name: "set",
      arguments: [
        ["<path>", "the counter; created if missing"],
        ["<value>", "an integer", parseInteger],
      ],
      summary: "Set the counter and print the new value",
      details: unknownDetails,
      examples: [
        ["counter set /counters/builds 0", "set unconditionally"],
        ["counter set /counters/builds 0 --if 41", "only if the value is 41; otherwise status 4"],
      ],
    },
    (own) => addLayout(own).option("--if <number>", "set only if the current value matches", parseInteger),
  );
  return setConnectedAction<[string, bigint], SetOptions>(command, async (run, [path, value], options) => {
    const { signal } = run;
    await checkRecipePath(run.client, path, "counter", { signal });
    const counted = await openCounter(run, path, options);
    const question = "whether it was set";
    if (options.if === undefined)
      return printChange(run, path, await awaitWrite(counted.set(value, { signal }), question));
    const { swapped, ...change } = await awaitWrite(counted.compareAndSet(options.if, value, { signal }), question);
    printChange(run, path, change);
    if (!swapped) run.out.note(`not set: expected ${options.if}, found ${change.before}`);
    return swapped ? ExitStatus.ok : ExitStatus.conflict;
  });
}

const unknownDetails =
  "Exits with status 9 if the response was lost and the outcome is unknown; a retry could apply the change twice.";

function addLayout(command: Command): Command {
  return command.addOption(
    new Option("--layout <layout>", "encoding of the value in the znode (default int64)").choices([
      "int64",
      "int32",
      "text",
    ]),
  );
}

async function openCounter({ client }: Connected, path: string, { layout }: Options): Promise<AtomicCounter> {
  const { AtomicCounter } = await import("@quorate/sync");
  return new AtomicCounter(client, path, { layout });
}

function printChange({ out }: Run, path: string, { before, after, version }: CounterChange): void {
  out.applied({ path, before, after, version }, () => out.line(String(after)));
}

/** @throws commander's InvalidArgumentError */
function parseInteger(text: string): bigint {
  if (/^[+-]?\d+$/.test(text)) return BigInt(text);
  throw new InvalidArgumentError("Expected an integer.");
}
