import { realTimers } from "@quorate/core/internal";

/**
 * Runs something in the event loop's next real turn, so that bytes flow through memory as through a socket, even under fake timers. Microtasks will
 * not do: a client that waits for nothing else would starve the timers.
 */
export const nextTurn: (run: () => void) => void = realTimers.setImmediate;
