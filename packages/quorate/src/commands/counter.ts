import type { Client } from "@quorate/core";
import type { AtomicCounter, CounterChange, CounterLayout } from "@quorate/sync";
import { Command, InvalidArgumentError, Option } from "commander";
import type { Run } from "../cli/command.ts";
import { addExamples, doingConnected, serverCommand, written } from "../cli/command.ts";
import { ExitStatus } from "../cli/exit-status.ts";
import { safeLine } from "../cli/safe-text.ts";

interface Options {
  readonly layout: CounterLayout;
}

interface SetOptions extends Options {
  readonly if?: bigint;
}

type Connected = Run & { readonly client: Client };

export function counter(): Command {
  const command = new Command("counter")
    .summary("A number that many processes change: read, add, set")
    .description(
      "A whole number of 64 bits in one znode, as AtomicCounter of @quorate/sync and DistributedAtomicLong of Apache Curator keep it. No change is lost or counted twice, however many are made at the same time.",
    );
  for (const sub of [get(), add(), set()]) command.addCommand(sub);
  return addExamples(command, [
    ["counter add /counters/builds", "the next number"],
    ["counter get /counters/builds", "the present one"],
    ["counter set /counters/builds 0", "begin anew"],
  ]);
}

function get(): Command {
  const command = serverCommand(
    {
      name: "get",
      arguments: [["<path>", "the counter"]],
      summary: "Print the number",
      details: "A counter that nobody has changed yet is 0; a note tells that there is no such znode.",
      examples: [["counter get /counters/builds", "decimal digits, as they are in JSON too"]],
    },
    addLayout,
  );
  return doingConnected<[string], Options>(command, async (run, [path], options) => {
    const { client, out, signal } = run;
    const value = await (await opened(run, path, options)).get({ signal });
    const isThere = value !== 0n || (await client.exists(path, { signal })) !== undefined;
    if (!isThere) out.note(`there is no ${safeLine(path)} yet`);
    out.result({ path, value, exists: isThere }, () => out.line(String(value)));
  });
}

function add(): Command {
  const command = serverCommand(
    {
      name: "add",
      arguments: [
        ["<path>", "the counter; made if there is none"],
        ["[amount]", "a whole number, also below 0; default 1", parseWhole],
      ],
      summary: "Add to the number, and print what it is now",
      details: `${unknownDetails} What does not fit into the counter is refused with status 8, and nothing is written.`,
      examples: [
        ["counter add /counters/builds", "a number that nobody else gets"],
        ["counter add /counters/credit -5", "take away"],
        ["counter add /counters/ids 100 --json | jq -r .before", "a hundred numbers at once"],
      ],
    },
    addLayout,
  );
  return doingConnected<[string, bigint?], Options>(command, async (run, [path, amount = 1n], options) => {
    const adding = (await opened(run, path, options)).add(amount, { signal: run.signal });
    tell(run, path, await written(adding, "whether it was added"));
  });
}

function set(): Command {
  const command = serverCommand(
    {
      name: "set",
      arguments: [
        ["<path>", "the counter; made if there is none"],
        ["<value>", "a whole number", parseWhole],
      ],
      summary: "Replace the number, and print it",
      details: unknownDetails,
      examples: [
        ["counter set /counters/builds 0", "whatever it is"],
        ["counter set /counters/builds 0 --if 41", "only if it is 41; else status 4"],
      ],
    },
    (own) => addLayout(own).option("--if <number>", "only if this is the number now", parseWhole),
  );
  return doingConnected<[string, bigint], SetOptions>(command, async (run, [path, value], options) => {
    const { signal } = run;
    const counted = await opened(run, path, options);
    const doubt = "whether it was set";
    if (options.if === undefined) return tell(run, path, await written(counted.set(value, { signal }), doubt));
    const { swapped, ...change } = await written(counted.compareAndSet(options.if, value, { signal }), doubt);
    tell(run, path, change);
    if (!swapped) run.out.note(`not set: it is ${change.before}, not ${options.if}`);
    return swapped ? ExitStatus.ok : ExitStatus.conflict;
  });
}

const unknownDetails =
  "Status 9 if the answer was lost and nothing tells whether the number was changed: to try again could count twice.";

function addLayout(command: Command): Command {
  return command.addOption(
    new Option("--layout <layout>", "how the znode holds the number")
      .choices(["int64", "int32", "text"])
      .default("int64"),
  );
}

async function opened({ client }: Connected, path: string, { layout }: Options): Promise<AtomicCounter> {
  const { AtomicCounter } = await import("@quorate/sync");
  return new AtomicCounter(client, path, { layout });
}

function tell({ out }: Run, path: string, { before, after, version }: CounterChange): void {
  out.result({ path, before, after, version }, () => out.line(String(after)));
}

/** @throws InvalidArgumentError of commander */
function parseWhole(text: string): bigint {
  if (/^[+-]?\d+$/.test(text)) return BigInt(text);
  throw new InvalidArgumentError("It has to be a whole number.");
}
