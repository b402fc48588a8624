/** Lets nothing else happen in this process for so long: timers that are due then come before what arrived meanwhile. */
export function holdEventLoop(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
