type Method = (this: unknown, ...args: unknown[]) => unknown;

/** `reallyExit()` is the undocumented last step of `process.exit()`. */
const methods = process as unknown as Record<"emit" | "reallyExit", Method>;

/**
 * Calls `action` after the process's `exit` listeners, also if one of them throws or calls `process.exit()`. Node.js
 * has no event for that, so this wraps `process.emit()`. `action` is called again if it calls `process.exit()` itself.
 *
 * @returns a function that removes the wrapper and the listeners
 */
export function afterExitListeners(action: () => void): () => void {
  let isActive = true;
  let isExiting = false;
  let wrapped: { readonly original: Method; readonly wrapper: Method } | undefined;

  function runAfter(listeners: () => unknown): unknown {
    if (isExiting || !isActive) return listeners();
    isExiting = true;
    // Inside a listener, process.exit() skips the remaining listeners and never returns.
    const { reallyExit } = methods;
    methods.reallyExit = (...args) => {
      action();
      return reallyExit.apply(process, args);
    };
    try {
      return listeners();
    } finally {
      action();
      methods.reallyExit = reallyExit;
      isExiting = false;
    }
  }

  function wrapEmit(): void {
    const original = methods.emit;
    if (original === wrapped?.wrapper) return;
    methods.emit = function (...args) {
      return args[0] === "exit" ? runAfter(() => original.apply(this, args)) : original.apply(this, args);
    };
    wrapped = { original, wrapper: methods.emit };
  }

  // A library such as signal-exit can replace the wrapper at any time, so an ordinary listener is kept last as well.
  const fallback = (): void => void runAfter(() => {});
  const seen = new WeakSet<object>([fallback]);

  function onNewListener(event: string | symbol, listener: object): void {
    // signal-exit adds its signal listeners, then replaces the wrapper, and runs its callbacks after all listeners.
    queueMicrotask(() => isActive && wrapEmit());
    if (event !== "exit") return;
    wrapEmit();
    // Once for each listener, because its owner may also keep it last, and the two would alternate forever.
    if (seen.has(listener)) return;
    seen.add(listener);
    // The new listener is added only after this event.
    queueMicrotask(() => {
      if (isActive) process.off("exit", fallback).on("exit", fallback);
    });
  }

  wrapEmit();
  process.on("exit", fallback).on("newListener", onNewListener);
  return () => {
    isActive = false;
    process.off("exit", fallback).off("newListener", onNewListener);
    if (methods.emit === wrapped?.wrapper) methods.emit = wrapped.original;
  };
}
