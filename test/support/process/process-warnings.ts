import { onTestFinished } from "vitest";

/**
 * Captures the process warnings that match `expected` until the current test ends. Node.js still prints all others.
 * Test files share a process, so a warning that Node.js emits only once may have gone to an earlier test.
 *
 * @returns the codes of the captured warnings, with the message for a warning that has no code
 */
export function captureWarnings(expected: RegExp): readonly string[] {
  const captured: string[] = [];
  const { emitWarning } = process;
  process.emitWarning = (warning: string | Error, ...details: unknown[]): void => {
    const [, code] = details;
    const name = typeof code === "string" ? code : String(warning);
    if (expected.test(name)) captured.push(name);
    else Reflect.apply(emitWarning, process, [warning, ...details]);
  };
  onTestFinished(() => {
    process.emitWarning = emitWarning;
  });
  return captured;
}
