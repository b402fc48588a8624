import { isPromise } from "../async/promises.ts";
import { type RandomSource, systemRandom } from "../runtime/random.ts";

/** The SDK reports its work here. Silent by default. It never gets secrets or a znode's data. */
export interface Logger {
  debug(message: string, details?: object): void;
  info(message: string, details?: object): void;
  warn(message: string, details?: object): void;
  error(message: string, details?: object): void;
}

function ignore(): void {}

export const silentLogger: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };

/** The same logger without its errors: a broken logger must stop nothing but its messages. */
export function unfailing(logger: Logger): Logger {
  const call =
    (level: keyof Logger): Logger["warn"] =>
    (...message) => {
      try {
        // An asynchronous logger may fail later.
        const answer = logger[level](...message) as unknown;
        if (isPromise(answer)) answer.then(undefined, ignore);
      } catch {}
    };
  return { debug: call("debug"), info: call("info"), warn: call("warn"), error: call("error") };
}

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
