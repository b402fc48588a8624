import type { Command } from "commander";
import type { Output } from "./output.ts";

/** After these words, npm needs a `--` to pass on options. */
const npmScript = /(?:^|[ /\\])npm(?:\.cmd)? (?:(?:run|run-script|exec) \S|(?:t|test|start|stop|restart)(?: |$))/;

/**
 * Without a `--` before the command to run, the parser takes that command's options and its `--` for Quorate's.
 * Released scripts rely on that, so this function reports them, and restores only the `--` of an npm script.
 */
export function checkChildWords(command: Command, out: Output): void {
  if (command.registeredArguments.at(-1)?.name() !== "command") return;
  const child = command.processedArgs.at(-1) as string[];
  const taken = flagsIn(command).filter(({ at }) => at > 0);
  const last = taken.at(-1);
  if (last === undefined) return;
  const isNpm = last.flag === "--" && !child.includes("--") && npmScript.test(child.slice(0, last.at).join(" "));
  if (isNpm) child.splice(last.at, 0, "--");
  const effects = taken.map(({ flag }) => `${flag} applies to ${isNpm && flag === "--" ? "npm" : "quorate"}`);
  const text = `in the command to run, ${effects.join(", and ")}; put that whole command after --`;
  // Long options at the end, such as --try, are usually meant for Quorate.
  if (taken.some(({ flag, at }) => flag.length === 2 || at < child.length)) out.warn(text);
  else if (!out.isJson) out.note(text);
}

/** The options and the `--` that the parser has taken, without values. `at` counts the child's words before each. */
function flagsIn({ parent, options, registeredArguments }: Command): { flag: string; at: number }[] {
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
  return flags;
}
