import { Command } from "commander";
import { commandGroups } from "../../src/cli/command-table.ts";
import { programFor } from "../../src/cli/program.ts";

/** Returns a command and all its descendants. */
export function family(command: Command): Command[] {
  return [command, ...command.commands.flatMap(family)];
}

export function fullName(command: Command): string {
  return command.parent === null ? "" : `${fullName(command.parent)} ${command.name()}`.trim();
}

/** Returns every command, fully loaded. */
export async function allCommands(): Promise<Command[]> {
  const names = commandGroups.flatMap(({ commands }) => commands.map(({ name }) => name));
  const called = names.map(async (name) => {
    const program = await programFor([name], { groups: commandGroups });
    return family(program.commands.find((one) => one.name() === name) ?? new Command());
  });
  return (await Promise.all(called)).flat();
}
