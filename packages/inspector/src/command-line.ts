/** The key by which `quorate ui` passes its connection options to `createInspector()`. */
export const commandOptions: unique symbol = Symbol.for("quorate.inspector.command-options");

/** Escapes a word, so that a POSIX shell parses it back unchanged. */
export function quoteWord(word: string): string {
  return word.replace(/[^\w.%+@~=,:/-]/gu, "\\$&");
}

/** A command as advice shows it: in quotes, and complete. Several commands form a pipeline. */
export function shownCommand(...commands: readonly (readonly string[])[]): string {
  return `'${commands.map((words) => ["quorate", ...words].map(quoteWord).join(" ")).join(" | ")}'`;
}

/** Adds options to each command in a string. No argument can match, because its quotes and spaces are escaped. */
export function withOptions(advice: string, options: readonly string[]): string {
  return advice.replace(/(?<= '| \| )quorate(?= )/g, (program) => [program, ...options].map(quoteWord).join(" "));
}
