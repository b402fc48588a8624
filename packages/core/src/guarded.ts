import type { Logger } from "./logger.ts";
import { isPromise } from "./maybe-promise.ts";
import { type RandomSource, systemRandom } from "./random.ts";

/** Calls a function of the application. If it fails, the log says so, `instead` takes its place, and nothing else stops. */
export function guarded<T>(logger: Logger, name: string, call: () => T, instead: () => T): T {
  const failed = (error: unknown): void => logger.error(`${name} failed`, { error });
  try {
    const result = call();
    if (isPromise(result)) result.then(undefined, failed);
    return result;
  } catch (error) {
    failed(error);
    return instead();
  }
}

/**
 * The same source with a fallback. If it fails, the log says so, and the system's source replaces it: a session must not be lost for want of a
 * number.
 */
export function guardedRandom(random: RandomSource, logger: Logger): RandomSource {
  return {
    float: () => guarded(logger, "random.float()", () => random.float(), systemRandom.float),
    uuid: () => guarded(logger, "random.uuid()", () => random.uuid(), systemRandom.uuid),
  };
}
