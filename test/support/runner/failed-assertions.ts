const key: unique symbol = Symbol.for("quorate.failed-assertions");
// After `vi.resetModules()`, the later test files of the process load this module again.
const shared = globalThis as { [key]?: Set<unknown> };
shared[key] ??= new Set();

/** The errors of `expect()` in the current test, which must then fail. Code that expects such an error deletes it. */
export const failedAssertions: Set<unknown> = shared[key];
