/** Blocks the event loop. Afterwards, timers that are due run before any I/O that arrived meanwhile. */
export function holdEventLoop(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
