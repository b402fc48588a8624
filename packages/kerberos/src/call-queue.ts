let last: Promise<unknown> = Promise.resolve();

/**
 * Runs a GSSAPI call after all earlier ones, of all clients. A call cannot be cancelled, and a silent KDC makes it hold
 * a thread of libuv's pool for tens of seconds. Four concurrent calls would block `fs` and `dns.lookup` in the whole
 * process.
 *
 * @param signal skips the call if it aborts before the call starts
 */
export function enqueueCall<T>(signal: AbortSignal, call: () => Promise<T>): Promise<T> {
  const result = last.then(() => {
    signal.throwIfAborted();
    return call();
  });
  last = result.then(ignore, ignore);
  return result;
}

function ignore(): void {}
