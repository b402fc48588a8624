/**
 * Asynchronous context follows the code that starts a piece of work. For a batch that is its first caller, and for a
 * background loop it is a call that returned long ago. These functions let a tracer attribute such work correctly.
 * Without a subscriber they only call `run`.
 *
 * @module
 */
import { channel } from "node:diagnostics_channel";

/** The message of the `quorate:shared` channel, which announces work that serves any number of calls. */
export interface SharedTrace {
  /**
   * The messages that those calls have published on `quorate:caller`, each in its call's asynchronous context. Empty
   * for background work.
   */
  readonly callers: readonly object[];
  /**
   * Starts the work. A subscriber may replace it with a function that calls it once, synchronously, in another context.
   */
  run: () => unknown;
}

const callerChannel = channel("quorate:caller");
const sharedChannel = channel("quorate:shared");

/** The calls themselves are not published, because they may hold a znode's data. */
const messages = new WeakMap<object, object>();
const unknownCaller = {};
/** Bounds the cost of one announcement. All further calls count as one unknown caller. */
const maxCallers = 1_024;

/** Records that `call` belongs to the code that is running now, for a later `onBehalfOf()`. */
export function recordCaller(call: object): void {
  if (!callerChannel.hasSubscribers) return;
  const message = {};
  messages.set(call, message);
  callerChannel.publish(message);
}

/** Runs work for the calls that were passed to `recordCaller()`, instead of for the code that is running now. */
export function onBehalfOf<T>(calls: Iterable<object>, run: () => T): T {
  if (!sharedChannel.hasSubscribers) return run();
  const callers: object[] = [];
  for (const call of calls) {
    const isFull = callers.length === maxCallers;
    callers.push((isFull ? undefined : messages.get(call)) ?? unknownCaller);
    if (isFull) break;
  }
  const message: SharedTrace = { callers, run };
  sharedChannel.publish(message);
  return message.run() as T;
}

/** Runs work that no call waits for. */
export function inBackground<T>(run: () => T): T {
  return onBehalfOf([], run);
}
