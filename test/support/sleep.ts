/** Uses the global `setTimeout` of the moment, so it follows fake timers and a simulation's virtual time. */
export function sleep(delayMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, delayMs));
}
