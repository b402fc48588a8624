import type { Command } from "commander";
import type { Output } from "./output.ts";

/** npm needs a `--` to pass on options. In `npm run -- --silent x`, an option before the script's name is npm's. */
const npmScript = /(?:^|[ /\\])npm(?:\.cmd)? (?:(?:run|run-script|exec|x) (?:-- )?[^-]|(?:t|test|start|stop|restart) )/;

const report = (effect: string): string => `in the command to run, ${effect}; put that whole command after --`;

/**
 * Without a `--` before the command to run, the parser takes that command's options and its `--` for Quorate's.
 * Released scripts rely on that, so this function reports them, and restores only the `--` of an npm script.
 */
export function checkChildWords(command: Command, out: Output): void {
  const child = command.processedArgs.at(-1) as string[];
  const taken = takenFlags(command);
  const last = taken.at(-1);
  if (last === undefined) return;
  const words = [...child.slice(0, last.at), "--", child[last.at] ?? ""].map((word) => word.replaceAll(" ", "_"));
  const isNpm = last.flag === "--" && !child.includes("--") && npmScript.test(words.join(" "));
  if (isNpm) child.splice(last.at, 0, "--");
  const effects = taken.map(({ flag }) => `${flag} applies to ${isNpm && flag === "--" ? "npm" : "quorate"}`);
  const text = report(effects.join(", and "));
  // Long options at the end, such as --try, are usually meant for Quorate.
  if (taken.some(({ flag, at }) => flag.length === 2 || at < child.length)) out.warn(text);
  else if (!out.isJson || process.stderr.isTTY) out.note(text);
}

/** For `lock /l df -h`, the parser prints the help, and calls no action. */
export function checkChildHelp(command: Command, out: Output): void {
  const help = takenFlags(command).find(({ flag }) => flag === "-h" || flag === "--help");
  if (help !== undefined) out.warn(report(`${help.flag} applies to quorate, so nothing runs`));
}

/** The options and the `--` that the parser has taken from the child, without values. `at` counts its words before each. */
function takenFlags({ parent, options, registeredArguments }: Command): { flag: string; at: number }[] {
  if (registeredArguments.at(-1)?.name() !== "command") return [];
  const [, ...words] = parent?.args ?? [];
  const flags: { flag: string; at: number }[] = [];
  for (let operands = 0; words.length > 0 && flags.at(-1)?.flag !== "--"; ) {
    const word = words.shift() as string;
    const flag = /^(?:--[^=]*|-[a-z])/i.exec(word)?.[0];
    if (flag === undefined) operands++;
    else flags.push({ flag, at: operands - (registeredArguments.length - 1) });
    const hasValue = options.some(({ short, long, required }) => required && (flag === short || flag === long));
    if (word === flag && hasValue) words.shift();
    // -qn is -q -n.
    else if (flag?.length === 2 && word !== flag && !hasValue) words.unshift(`-${word.slice(2)}`);
  }
  return flags.filter(({ at }) => at > 0);
}
