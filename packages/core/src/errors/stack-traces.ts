/** The errors that `action` creates have no stack trace, whose capture is most of an error's cost. */
export function withoutStack<T>(action: () => T): T {
  const { stackTraceLimit } = Error;
  // An assignment would throw under --frozen-intrinsics.
  Reflect.set(Error, "stackTraceLimit", 0);
  try {
    return action();
  } finally {
    Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
  }
}
