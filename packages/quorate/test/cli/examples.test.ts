import type { Command } from "commander";
import { expect, test } from "vitest";
import { commandGroups } from "../../src/cli/command-table.ts";
import { programFor } from "../../src/cli/program.ts";
import { allCommands, family, fullName } from "../support/all-commands.ts";
import { quorateCalls } from "../support/shell-line.ts";

function helpOf(command: Command): string {
  let text = "";
  command.configureOutput({ writeOut: (part) => void (text += part) });
  command.outputHelp();
  return text;
}

/** Returns the example command lines, as a reader copies them. */
function examplesIn(help: string): string[] {
  return [...help.matchAll(/^ {2}\$ (.+)$/gm)].map(([, line = ""]) => line);
}

/** Parses the arguments as `run()` does and returns the command's name, without running it. @throws CommanderError */
async function called(args: readonly string[]): Promise<string> {
  const program = await programFor(args, { groups: commandGroups });
  let reached: string | undefined;
  for (const command of family(program)) {
    command.configureOutput({ writeErr: () => {}, writeOut: () => {} });
    // Parent commands without arguments have no action; on their own they print help.
    if (command.commands.length === 0 || command.registeredArguments.length > 0)
      command.action(() => void (reached = fullName(command)));
  }
  await program.parseAsync(args, { from: "user" });
  return reached ?? "none";
}

const helps = (await allCommands()).map((command) => ({
  name: fullName(command),
  examples: examplesIn(helpOf(command)),
}));

async function expectCalled(args: readonly string[]): Promise<string> {
  const reached = await called(args);
  expect(args.slice(0, reached.split(" ").length).join(" ")).toBe(reached);
  return reached;
}

test.each(helps)("the help of $name has examples that parse and invoke it", async ({ name, examples }) => {
  expect(examples).not.toEqual([]);
  const reached: string[] = [];
  for (const example of examples) {
    const calls = quorateCalls(example);
    expect(calls, example).not.toEqual([]);
    for (const args of calls) reached.push(await expectCalled(args));
  }
  expect(reached.some((one) => `${one} `.startsWith(`${name} `))).toBe(true);
});

test("the examples in the top-level help parse", async () => {
  // The completion tests cover the eval line.
  const examples = examplesIn(helpOf(await programFor(["--help"], { groups: commandGroups }))).filter(
    (line) => !line.startsWith("eval "),
  );
  expect(examples).not.toEqual([]);
  for (const args of examples.flatMap(quorateCalls)) await expectCalled(args);
});

// At its prompt, zsh passes a trailing comment as arguments.
test("no example in any help has a comment after the command", async () => {
  const topLevel = examplesIn(helpOf(await programFor(["--help"], { groups: commandGroups })));
  const all = [...topLevel, ...helps.flatMap(({ examples }) => examples)];
  expect(all.filter((line) => /\s#/.test(line))).toEqual([]);
});

test("the example check rejects an invalid command line", async () => {
  await expect(called(["ls", "--bogus"])).rejects.toThrow("unknown option");
  await expect(called(["get"])).rejects.toThrow("missing required argument");
  await expect(called(["ensemble", "bogus"])).rejects.toThrow("unknown command");
  await expect(called(["lock", "/x", "--timeout", "30", "--", "true"])).rejects.toThrow("a number with a unit");
  expect(quorateCalls("EDITOR='my nano' quorate get '/a b' > x | jq '.a | .b' && quorate set /x < y")).toEqual([
    ["get", "/a b"],
    ["set", "/x"],
  ]);
});
