import { expect, test } from "vitest";
import { commandGroups } from "../../src/cli/command-table.ts";

test.for(commandGroups.flatMap(({ commands }) => commands))(
  "the table of commands has the name and summary of $name",
  async ({ name, summary, load }) => {
    const command = await load();
    expect([command.name(), command.summary()]).toEqual([name, summary]);
  },
);
