const word = /(?:'[^']*'|"[^"]*"|[^\s'"|&;<>])+/;
const token = new RegExp(`${word.source}|[|&;<>]+`, "g");

/**
 * Returns the arguments of each `quorate` invocation in a shell line. Supports only the syntax that the examples use:
 * quotes, pipes, `&&`, redirections and variable assignments.
 */
export function quorateCalls(line: string): string[][] {
  const tokens = line.match(token) ?? [];
  const commands: string[][] = [[]];
  let isFile = false;
  for (const one of tokens) {
    if (/^[|&;]/.test(one)) commands.push([]);
    else if (!/^[<>]/.test(one) && !isFile) commands.at(-1)?.push(one.replace(/'([^']*)'|"([^"]*)"/g, "$1$2"));
    isFile = /^[<>]/.test(one);
  }
  return commands.flatMap((words) => {
    const [program, ...args] = words.slice(words.findIndex((one) => !/^[A-Z_]+=/.test(one)));
    return program === "quorate" ? [args] : [];
  });
}
