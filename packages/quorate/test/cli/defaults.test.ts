import { expect, test } from "vitest";
import { formatDurationOption } from "../../src/cli/option-values.ts";
import { allCommands, fullName } from "../support/all-commands.ts";

/** Every default that the help shows, whether added by commander or written in the description. */
const defaults = (await allCommands()).flatMap((command) =>
  command.options.flatMap((option) => {
    const text = command.createHelp().optionDescription(option);
    const [, quoted, bare] = /\bdefault:? (?:"(.*?)"|([^,)]+))/.exec(text) ?? [];
    const typed = quoted ?? bare;
    return typed === undefined ? [] : [{ name: `${fullName(command)} ${option.long}`, typed, command, option }];
  }),
);

test.each(defaults)("$name accepts its default $typed as the help shows it", ({ typed, command, option }) => {
  const name = option.attributeName();
  const before: unknown = option.defaultValue;
  command.configureOutput({ outputError: () => {} });
  command.parseOptions([option.long ?? "", typed]);
  expect(command.getOptionValueSource(name)).toBe("cli");
  if (before !== undefined) expect(command.getOptionValue(name)).toEqual(before);
});

test("help shows a default duration in the largest unit that needs no fraction", () => {
  expect([1, 1500, 2000, 60_000, 90_000, 7_200_000].map(formatDurationOption)).toEqual([
    "1ms",
    "1500ms",
    "2s",
    "1m",
    "90s",
    "2h",
  ]);
});

test("--kill-after defaults to 1s in every command that holds a lease", () => {
  const shown = defaults.map(({ name, typed }) => `${name} ${typed}`).filter((line) => line.includes("--kill-after"));
  expect(shown.sort()).toEqual(["lead", "lock", "queue work", "schedule"].map((name) => `${name} --kill-after 1s`));
});
