const settled = Promise.resolve();

/** Runs something after the code that runs now. Node.js makes an AsyncResource for each `queueMicrotask()`, which costs several times as much. */
export function soon(run: () => void): void {
  void settled.then(run);
}
