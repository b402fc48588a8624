/** The result of `action`, or undefined if it throws. */
export function ignoreError<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch {
    return undefined;
  }
}
