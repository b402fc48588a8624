/** Parses an integer option of a program. Exits with a message if the value is invalid. */
export function numberOption(name: string, text: string, least: number): number {
  const value = Number(text);
  if (Number.isSafeInteger(value) && value >= least) return value;
  console.error(`--${name} must be an integer >= ${least}, got ${text}`);
  process.exit(64);
}
