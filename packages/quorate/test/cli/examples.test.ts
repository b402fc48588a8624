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

/** The lines of the examples, without what is said about them. */
function examplesIn(help: string): string[] {
  return [...help.matchAll(/^ {2}\$ (.+)$/gm)].map(([, line = ""]) => line.replace(/\s+# .*$/, ""));
}

/** Which command the arguments call. Everything is as in `run()`, but nothing is done. @throws CommanderError */
async function called(args: readonly string[]): Promise<string> {
  const program = await programFor(args, { groups: commandGroups });
  let reached: string | undefined;
  for (const command of family(program)) {
    command.configureOutput({ writeErr: () => {}, writeOut: () => {} });
    // Those that only hold others have no action: called by themselves they show their help.
    if (command.commands.length === 0) command.action(() => void (reached = fullName(command)));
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

test.each(helps)("the help of $name shows how to call it", async ({ name, examples }) => {
  expect(examples).not.toEqual([]);
  const reached: string[] = [];
  for (const example of examples) {
    const calls = quorateCalls(example);
    expect(calls, example).not.toEqual([]);
    for (const args of calls) reached.push(await expectCalled(args));
  }
  expect(reached.some((one) => `${one} `.startsWith(`${name} `))).toBe(true);
});

test("so does the help of the whole", async () => {
  // The lines for the shell itself are run by the tests of completion.
  const examples = examplesIn(helpOf(await programFor(["--help"], { groups: commandGroups }))).filter(
    (line) => !/^(export|eval) /.test(line),
  );
  expect(examples).not.toEqual([]);
  for (const args of examples.flatMap(quorateCalls)) await expectCalled(args);
});

test("an example that is wrong does not pass", async () => {
  await expect(called(["ls", "--bogus"])).rejects.toThrow("unknown option");
  await expect(called(["get"])).rejects.toThrow("missing required argument");
  await expect(called(["ensemble", "bogus"])).rejects.toThrow("unknown command");
  await expect(called(["lock", "/x", "--timeout", "30", "--", "true"])).rejects.toThrow("a number with a unit");
  expect(quorateCalls("EDITOR='my nano' quorate get '/a b' > x | jq '.a | .b' && quorate set /x < y")).toEqual([
    ["get", "/a b"],
    ["set", "/x"],
  ]);
});
