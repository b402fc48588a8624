import { ignoreError } from "../errors/ignore-error.ts";
import { afterExitListeners } from "../runtime/after-exit-listeners.ts";
import { sharedState } from "../runtime/realm.ts";
import { isSimulated } from "../time/simulation-scope.ts";
import { realTimers } from "../time/timers.ts";

/** Ends a client's leases, and returns the steps that close its session: see `DriverSession.closeAtExit`. */
type ExitHandler = () => Iterator<void> | undefined;

/** How long all clients together wait for their servers. It leaves time to stop the threads within 500 ms. */
const exitTimeoutMs = 450;

const shared = sharedState<{ readonly handlers: Set<ExitHandler>; unhook?: (() => void) | undefined }>(
  "exit-handlers",
  () => ({ handlers: new Set() }),
);

/**
 * Calls `handler` when the process exits, after its `exit` listeners: they may still write what a lock protects.
 *
 * @returns a function that removes the handler
 */
export function closeOnExit(handler: ExitHandler): () => void {
  // A simulated client does not belong to the real process.
  if (isSimulated()) return () => {};
  shared.unhook ??= afterExitListeners(closeAll);
  shared.handlers.add(handler);
  return () => {
    shared.handlers.delete(handler);
    if (shared.handlers.size > 0) return;
    shared.unhook?.();
    shared.unhook = undefined;
  };
}

/** Ignores errors, which would change the exit code, and skip the other clients. */
function closeAll(): void {
  const deadline = realTimers.performance.now() + exitTimeoutMs;
  // The leases of all clients end before any session is closed. If an abort listener calls process.exit(), this
  // function starts over inside that call, and must still find all handlers.
  let closing = [...shared.handlers].flatMap((handler) => ignoreError(handler) ?? []);
  shared.handlers.clear();
  const neverNotified = new Int32Array(new SharedArrayBuffer(4));
  for (;;) {
    closing = closing.filter((steps) => ignoreError(() => steps.next().done !== true));
    if (closing.length === 0 || realTimers.performance.now() >= deadline) break;
    Atomics.wait(neverNotified, 0, 0, 1);
  }
  for (const steps of closing) ignoreError(() => steps.return?.());
}
